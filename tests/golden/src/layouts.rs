//! Golden layouts of messages: one line for each struct and enum variant that a message can contain, however deeply.
//!
//! ```text
//! Ask::Close #2 { group: GroupId, membership_index: u64 }
//! GroupId (u64)
//! ```
//!
//! postcard's bytes follow from these lines. They are found by running a type's `Deserialize` on made-up input until it has
//! visited every variant, so they also cover the types of libraries, and need no sample values to be kept up.

use std::any::type_name;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use serde::de::value::{Error, U32Deserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

/// How often a type is deserialized before a variant counts as unreachable.
const RUNS_MAX: usize = 100_000;

/// Collects layouts.
#[derive(Default)]
pub struct Layouts {
    lines: BTreeSet<String>,
    /// For each enum: how often it was visited, and the variants that have no line yet.
    enums: BTreeMap<&'static str, (usize, BTreeSet<&'static str>)>,
    /// The structs and enums that are being deserialized, outermost first.
    open: Vec<&'static str>,
    /// Whether a type is inside itself. It then gets the smallest value, which ends the recursion.
    is_nested: bool,
    /// Values of the `u32` fields of a struct, where not every number is valid.
    numbers: BTreeMap<&'static str, u32>,
    /// The name of the struct whose fields are read.
    within: &'static str,
    /// The beginning of the line that last asked for bytes.
    last_bytes: String,
    /// Such beginnings where an empty row was rejected. They get NULL, the other thing that travels as bytes.
    wants_null: BTreeSet<String>,
}

impl Layouts {
    /// Gives the `u32` fields of a struct a value that its `Deserialize` accepts.
    #[must_use]
    pub fn with_number(mut self, name: &'static str, number: u32) -> Layouts {
        self.numbers.insert(name, number);
        self
    }

    /// Adds a type, and all that it contains.
    ///
    /// # Panics
    /// If a `Deserialize` rejects the made-up input.
    #[must_use]
    pub fn of<T: DeserializeOwned>(mut self) -> Layouts {
        for _ in 0..RUNS_MAX {
            if let Err(error) = T::deserialize(Tracer(&mut self, &mut String::new())) {
                let is_worth_retrying = self.wants_null.insert(self.last_bytes.clone());
                assert!(is_worth_retrying, "{:?} cannot be traced: {error}", self.open);
                (self.open, self.is_nested, self.within) = (Vec::new(), false, "");
            } else if self.enums.values().all(|(_, missing)| missing.is_empty()) {
                return self;
            }
        }
        panic!("variants are not reached: {:?}", self.enums);
    }

    /// Compares the lines with the file at `path`, relative to the package. `GOLDEN_APPEND=1` appends new ones.
    ///
    /// # Panics
    /// On a difference.
    pub fn check(self, path: &str) {
        let text = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{path}: {error}"));
        let recorded: BTreeSet<String> = text.lines().map(str::to_owned).collect();
        let gone: Vec<_> = recorded.difference(&self.lines).collect();
        let new: Vec<_> = self.lines.difference(&recorded).collect();
        assert!(gone.is_empty(), "{path}: older nodes expect {gone:#?}, found {new:#?}");
        assert!(
            new.is_empty() || std::env::var_os("GOLDEN_APPEND").is_some(),
            "{path}: {new:#?} must be gated by the cluster version, and recorded with GOLDEN_APPEND=1"
        );
        for line in new {
            let file = std::fs::File::options().append(true).open(path);
            (file.and_then(|mut file| writeln!(file, "{line}"))).expect("the golden file is writable");
        }
    }

    /// Deserializes a struct or an enum of type `T`, and keeps the line that `trace` writes.
    fn named<T>(
        &mut self,
        name: &'static str,
        trace: impl FnOnce(&mut Layouts, &mut String) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let outside = (self.is_nested, self.within);
        (self.is_nested, self.within) = (self.is_nested || self.open.contains(&type_name::<T>()), name);
        self.open.push(type_name::<T>());
        assert!(self.open.len() < 100, "a first variant is recursive: {:?}", self.open);
        let mut line = name.to_owned();
        let value = trace(self, &mut line)?;
        if !self.is_nested {
            self.lines.insert(line);
        }
        self.open.pop();
        (self.is_nested, self.within) = outside;
        Ok(value)
    }
}

/// A deserializer that makes up a value, and writes down its type.
struct Tracer<'a>(&'a mut Layouts, &'a mut String);

impl Tracer<'_> {
    /// Visits `count` elements between brackets; `names` has their names, or is empty.
    fn elements<'de, V: Visitor<'de>>(
        self,
        (open, close): (&str, &str),
        (count, names): (usize, &'static [&'static str]),
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.1.push_str(open);
        let value = visitor.visit_seq(Elements {
            tracer: Tracer(self.0, self.1),
            names,
            next: 0,
            count,
        })?;
        self.1.push_str(close);
        Ok(value)
    }
}

macro_rules! primitives {
    ($($method:ident $visit:ident $name:literal $value:expr;)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.1.push_str($name);
            visitor.$visit($value)
        }
    )*};
}

impl<'de> Deserializer<'de> for Tracer<'_> {
    type Error = Error;

    primitives! {
        deserialize_bool visit_bool "bool" false;
        deserialize_i8 visit_i8 "i8" 1;
        deserialize_i16 visit_i16 "i16" 1;
        deserialize_i32 visit_i32 "i32" 1;
        deserialize_i64 visit_i64 "i64" 1;
        deserialize_i128 visit_i128 "i128" 1;
        deserialize_u8 visit_u8 "u8" 1;
        deserialize_u16 visit_u16 "u16" 1;
        deserialize_u64 visit_u64 "u64" 1;
        deserialize_u128 visit_u128 "u128" 1;
        deserialize_f32 visit_f32 "f32" 1.0;
        deserialize_f64 visit_f64 "f64" 1.0;
        deserialize_char visit_char "char" '1';
        deserialize_str visit_str "text" "1";
        deserialize_string visit_str "text" "1";
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.1.push_str("bytes");
        self.0.last_bytes.clone_from(self.1);
        match self.0.wants_null.contains(&self.0.last_bytes) {
            true => visitor.visit_bytes(&[0]),
            false => visitor.visit_bytes(&[0, 1]),
        }
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.1.push_str("u32");
        visitor.visit_u32(self.0.numbers.get(self.0.within).copied().unwrap_or(1))
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.1.push_str("()");
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.1.push('?');
        match self.0.is_nested {
            true => visitor.visit_none(),
            false => visitor.visit_some(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let count = usize::from(!self.0.is_nested);
        self.elements(("[", "]"), (count, &[]), visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        self.elements(("(", ")"), (count, &[]), visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.1.push('{');
        let count = if self.0.is_nested { 0 } else { 2 };
        let value = visitor.visit_map(Elements {
            tracer: Tracer(self.0, self.1),
            names: &[],
            next: 0,
            count,
        })?;
        self.1.push('}');
        Ok(value)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Error> {
        self.1.push_str(name);
        self.0.named(name, |layouts, line| {
            line.push_str(" (");
            let value = visitor.visit_newtype_struct(Tracer(layouts, line))?;
            line.push(')');
            Ok(value)
        })
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        count: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.1.push_str(name);
        (self.0).named(name, |layouts, line| {
            Tracer(layouts, line).tuple_variant(count, visitor)
        })
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.1.push_str(name);
        (self.0).named(name, |layouts, line| {
            Tracer(layouts, line).struct_variant(fields, visitor)
        })
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.1.push_str(name);
        self.0.named(name, |layouts, line| {
            let mut index = 0;
            if !layouts.is_nested {
                let known = layouts.enums.entry(type_name::<V::Value>());
                let (visits, _) = known.or_insert_with(|| (0, variants.iter().copied().collect()));
                index = *visits % variants.len();
                *visits += 1;
            }
            line.push_str(&format!("::{} #{index}", variants[index]));
            let value = visitor.visit_enum(Variant(Tracer(layouts, line), index as u32))?;
            if let Some((_, missing)) = layouts.enums.get_mut(type_name::<V::Value>()) {
                missing.retain(|variant| layouts.is_nested || *variant != variants[index]);
            }
            Ok(value)
        })
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("the type needs a self-describing format"))
    }

    serde::forward_to_deserialize_any! { identifier ignored_any }

    fn is_human_readable(&self) -> bool {
        false
    }
}

struct Elements<'a> {
    tracer: Tracer<'a>,
    names: &'static [&'static str],
    next: usize,
    count: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.next == self.count {
            return Ok(None);
        }
        let Tracer(layouts, line) = &mut self.tracer;
        line.push_str(if self.next == 0 { "" } else { ", " });
        line.extend(self.names.get(self.next).map(|name| format!("{name}: ")));
        self.next += 1;
        seed.deserialize(Tracer(layouts, line)).map(Some)
    }
}

impl<'de> MapAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        (self.next_element_seed(seed)?).ok_or_else(|| Error::custom("a value without a key"))
    }
}

struct Variant<'a>(Tracer<'a>, u32);

impl<'de, 'a> EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Tracer<'a>;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Tracer<'a>), Error> {
        Ok((seed.deserialize(U32Deserializer::<Error>::new(self.1))?, self.0))
    }
}

impl<'de> VariantAccess<'de> for Tracer<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        self.1.push_str(" (");
        let value = seed.deserialize(Tracer(self.0, self.1))?;
        self.1.push(')');
        Ok(value)
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        self.elements((" (", ")"), (count, &[]), visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &'static [&'static str], visitor: V) -> Result<V::Value, Error> {
        self.elements((" { ", " }"), (fields.len(), fields), visitor)
    }
}
