//! ALTER DEFAULT PRIVILEGES: what the objects that a role makes begin with.

use super::Ddl;
use super::grant::{apply, privileges};
use crate::SqlResult;
use crate::catalog::acl::{Acl, DefaultAcl, ObjectClass};
use crate::catalog::registry::Object;
use crate::parse::ddl::{DefaultClass, DefaultPrivileges};

impl Ddl<'_> {
    pub(super) fn change_defaults(&self, alter: &DefaultPrivileges) -> SqlResult<()> {
        let grantees = self.privilege_grantees(&alter.grantees, alter.action)?;
        let class = match alter.class {
            DefaultClass::Tables => ObjectClass::Table,
            DefaultClass::Sequences => ObjectClass::Sequence,
            DefaultClass::Functions => ObjectClass::Function,
        };
        let asked = privileges(&alter.privileges, class)?;
        let database = self.catalog().session_database(&*self.context.session);
        let mut owners = Vec::new();
        for role in &alter.owners {
            owners.push(self.new_owner_of(role)?);
        }
        if owners.is_empty() {
            owners.push(self.owner());
        }
        let mut places = Vec::new();
        for schema in &alter.schemas {
            places.push(self.schema_named(schema)?.id);
        }
        if places.is_empty() {
            places.push(0);
        }
        for owner in owners {
            let Some(mut role) = self.catalog().roles.get(&owner).cloned() else {
                continue;
            };
            for schema in &places {
                let known = role
                    .default_acls
                    .iter()
                    .position(|known| (known.database, known.schema, known.class) == (database, *schema, class));
                let fresh = if *schema == 0 {
                    Acl::default_of(class, owner)
                } else {
                    Acl::default()
                };
                let mut acl = known.map_or_else(|| fresh.clone(), |at| role.default_acls.remove(at).acl);
                grantees
                    .iter()
                    .for_each(|grantee| apply(alter.action, &mut acl, *grantee, owner, asked));
                if !acl.is_same(&fresh) {
                    role.default_acls.push(DefaultAcl {
                        database,
                        schema: *schema,
                        class,
                        acl,
                    });
                }
            }
            self.put(Object::Role(role))?;
        }
        Ok(())
    }

    /// The list of a new object in a schema (0 for one that is in none), if it is not the usual one.
    pub(super) fn initial_acl(&self, class: ObjectClass, owner: u32, schema: u32) -> Option<Acl> {
        let known = &self.catalog().roles.get(&owner)?.default_acls;
        if known.is_empty() {
            return None;
        }
        let database = self.catalog().session_database(&*self.context.session);
        let of = |schema: u32| {
            let wanted = (database, schema, class);
            let mut known = known.iter();
            known.find(|known| (known.database, known.schema, known.class) == wanted)
        };
        let usual = Acl::default_of(class, owner);
        let mut acl = of(0).map_or_else(|| usual.clone(), |known| known.acl.clone());
        for item in of(schema)
            .filter(|_| schema != 0)
            .into_iter()
            .flat_map(|known| &known.acl.0)
        {
            acl.grant(item.grantee, item.grantor, item.privileges, item.grantable);
        }
        (!acl.is_same(&usual)).then_some(acl)
    }
}
