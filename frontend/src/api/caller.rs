//! Who sends a request.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::http::{HeaderMap, header};
use planner::SqlState;
use planner::catalog::BOOTSTRAP_ROLE;

use super::problem::{Outcome, Problem};
use crate::console::origin::is_local_host;
use crate::server::Server;
use crate::server::authorize::{BROWSER_HEADERS, basic_credentials};
use crate::server::credentials::{self, Login};
use crate::server::http::Pages;

/// A role that has logged in.
pub(super) struct Caller {
    pub(super) server: Arc<Server>,
    pub(super) login: Login,
    pub(super) peer: SocketAddr,
}

impl Caller {
    /// Checks HTTP Basic credentials by the rules of the SQL port. A request without any is the first superuser's.
    pub(super) async fn of(pages: &Pages, peer: SocketAddr, headers: &HeaderMap) -> Outcome<Caller> {
        // A browser would add a remembered password, or count as trusted, for the page of any site.
        let is_typed_in = headers.get("sec-fetch-site").is_some_and(|site| site == "none");
        if !is_typed_in && BROWSER_HEADERS.iter().any(|name| headers.contains_key(*name)) {
            let message = "the document API is for programs, not for web pages";
            return Err(Problem::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        let server = pages.server().ok_or_else(Problem::not_serving)?;
        let demand = || {
            let message = "give the name and password of a role (HTTP Basic authentication)";
            Problem::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message)
        };
        let (user, password) = match headers.get(header::AUTHORIZATION) {
            Some(value) => basic_credentials(value).ok_or_else(demand)?,
            None => {
                let catalog = server.services.planner.catalog().await?;
                let role = catalog.roles.get(&BOOTSTRAP_ROLE);
                let role = role.filter(|_| credentials::is_trusted(&server, peer, role));
                (role.ok_or_else(demand)?.name.clone(), String::new())
            }
        };
        let login = credentials::check(&server, peer, headers, &user, &password).await?;
        // A proxy on this machine passes on its own name, and its clients are not trusted.
        let catalog = server.services.planner.catalog().await?;
        let has_password = catalog
            .roles
            .get(&login.role)
            .is_some_and(|role| role.password.is_some());
        if !has_password && !is_local_host(headers) {
            return Err(demand());
        }
        Ok(Caller { server, login, peer })
    }
}
