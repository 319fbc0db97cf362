//! The commit protocol checked three ways: by a model of the real cores, as a Petri net, and with SPIN.

mod model;
mod petri;
mod spin;
