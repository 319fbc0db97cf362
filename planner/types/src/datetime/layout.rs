//! Decides which part of a written date is the year, which the month and which the day.
//!
//! The parts are kept in the order written and matched against layouts, the permutations of the three roles. The first
//! part and `DateStyle` say which layouts are candidates, and the first candidate that suits every part wins:
//!
//! ```text
//!   1999 1 8      a long first number is a year         Y M D
//!   1 8 1999      otherwise DateStyle decides           M D Y, D M Y or Y M D
//!   8 jan 1999    a name suits only the month           D M Y
//!   1999 8 jan                                          Y D M
//!   d8 1 1999     a label suits only its own role       D M Y
//!   1999 008      three digits after a year             day of the year
//! ```
//! Invariant DT1: a date has at most three parts, and its layout is the first candidate that suits them.

use super::Fault;
use crate::calendar::{self, CYCLE_YEARS, days_in_month};
use crate::style::DateOrder;
use Role::{Day, Month, Year};

/// What a part of a date stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Year,
    Month,
    Day,
}

/// A number with the count of characters it was written in.
#[derive(Clone, Copy, Debug)]
pub struct Number {
    pub value: i32,
    pub width: usize,
}

impl Number {
    /// A number that is never taken for an abbreviated year.
    pub fn in_full(value: i32) -> Number {
        Number { value, width: 4 }
    }

    fn is_long(self) -> bool {
        self.width > 2
    }
}

/// A part of a date.
#[derive(Clone, Copy, Debug)]
pub enum Part {
    /// A number whose role follows from its place.
    Bare(Number),
    /// The name of a month.
    Name(i32),
    /// A number whose role is known.
    Labelled(Role, Number),
}

impl Part {
    fn number(self) -> Number {
        match self {
            Part::Bare(number) | Part::Labelled(_, number) => number,
            Part::Name(month) => Number::in_full(month),
        }
    }
}

type Layout = [Role; 3];

const YMD: Layout = [Year, Month, Day];
const MDY: Layout = [Month, Day, Year];
const DMY: Layout = [Day, Month, Year];
const MYD: Layout = [Month, Year, Day];
const YDM: Layout = [Year, Day, Month];
const DYM: Layout = [Day, Year, Month];

/// The era that a literal names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Era {
    Ad,
    Bc,
}

/// A date as far as it is written.
#[derive(Debug)]
pub struct WrittenDate {
    order: DateOrder,
    parts: Vec<Part>,
    layout: Layout,
    /// The year is astronomical already, and no era applies to it.
    is_absolute: bool,
}

impl WrittenDate {
    pub fn new(order: DateOrder) -> Self {
        Self {
            order,
            parts: Vec::new(),
            layout: YMD,
            is_absolute: false,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    pub fn is_complete(&self) -> bool {
        self.parts.len() == 3 || self.day_of_year().is_some()
    }

    pub fn has(&self, role: Role) -> bool {
        self.is_complete() || self.get(role).is_some()
    }

    /// Adds a part, unless its role is taken or no layout suits it.
    pub fn push(&mut self, part: Part) -> Result<(), Fault> {
        let is_free = match part {
            Part::Bare(_) => true,
            Part::Labelled(role, _) => !self.has(role),
            // A number that passed for the month until now has to be a plausible day.
            Part::Name(_) => self
                .get(Month)
                .is_none_or(|number| !self.has_name() && !self.has(Day) && (1..=31).contains(&number.value)),
        };
        if !is_free || self.is_complete() {
            return Err(Fault::Format);
        }
        self.parts.push(part);
        self.layout = self.find_layout().ok_or(Fault::Format)?;
        Ok(())
    }

    /// Adds the parts of one token, such as `8-jan-99`. They must complete the date.
    pub fn push_joined(
        &mut self,
        name: Option<i32>,
        numbers: impl Iterator<Item = Result<Number, Fault>>,
    ) -> Result<(), Fault> {
        match name {
            Some(_) if self.has(Month) => return Err(Fault::Format),
            // Inside a token the place of the name does not matter.
            Some(month) => self.push(Part::Name(month))?,
            // A name outside it has no say in the order of its numbers, so the roles so far are final.
            None => {
                for (part, role) in self.parts.iter_mut().zip(self.layout) {
                    *part = Part::Labelled(role, part.number());
                }
            }
        }
        for number in numbers {
            self.push(Part::Bare(number?))?;
        }
        self.is_complete().then_some(()).ok_or(Fault::Format)
    }

    /// Sets all three parts.
    pub fn set(&mut self, year: Number, month: i32, day: i32) -> Result<(), Fault> {
        if !self.is_empty() {
            return Err(Fault::Format);
        }
        self.parts = vec![
            Part::Labelled(Year, year),
            Part::Labelled(Month, Number::in_full(month)),
            Part::Labelled(Day, Number::in_full(day)),
        ];
        Ok(())
    }

    /// Sets the date to a Julian day.
    pub fn set_julian(&mut self, julian: i32) -> Result<(), Fault> {
        let (year, month, day) = calendar::date_of_julian(julian);
        self.is_absolute = true;
        self.set(Number::in_full(year), month, day)
    }

    /// Astronomical year, month and day; `None` if one is missing. The parts that are there are checked either way.
    pub fn resolve(&self, era: Option<Era>) -> Result<Option<(i32, i32, i32)>, Fault> {
        let year = self.get(Year).map(|year| self.full_year(year, era)).transpose()?;
        if let (Some(year), Some(day)) = (year, self.day_of_year()) {
            // Day 366 of a common year is 1 January of the next.
            let (_, month, day_of_month) = calendar::date_of_julian(calendar::julian_day(year % CYCLE_YEARS, 1, day));
            let carry = i32::from(day == 366 && month == 1);
            return Ok(Some((year.saturating_add(carry), month, day_of_month)));
        }
        let up_to = |role, max| match self.get(role) {
            Some(number) if !(1..=max).contains(&number.value) => Err(Fault::MonthDay),
            number => Ok(number.map(|number| number.value)),
        };
        match (year, up_to(Month, 12)?, up_to(Day, 31)?) {
            (Some(year), Some(month), Some(day)) if day > days_in_month(year, month) => Err(Fault::Field),
            (Some(year), Some(month), Some(day)) => Ok(Some((year, month, day))),
            _ => Ok(None),
        }
    }

    fn full_year(&self, year: Number, era: Option<Era>) -> Result<i32, Fault> {
        match (year.value, era == Some(Era::Bc)) {
            (value, _) if self.is_absolute => Ok(value),
            // Two digits stand for a year from 1970 to 2069.
            (value, false) if !year.is_long() => Ok(1970 + (value - 70).rem_euclid(100)),
            (..=0, _) => Err(Fault::Field),
            (value, false) => Ok(value),
            (value, true) => Ok(1 - value),
        }
    }

    fn get(&self, role: Role) -> Option<Number> {
        let position = self.layout.iter().position(|other| *other == role)?;
        self.parts.get(position).copied().map(Part::number)
    }

    fn day_of_year(&self) -> Option<i32> {
        match self.parts[..] {
            [
                _,
                Part::Bare(Number {
                    value: day @ 1..=366,
                    width: 3,
                }),
            ] if self.layout[0] == Year => Some(day),
            _ => None,
        }
    }

    fn has_name(&self) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::Name(_)))
    }

    /// Whether the first number is bare and stands for the year.
    fn year_leads(&self) -> bool {
        use Part::{Bare, Name};
        match self.parts[..] {
            // Beside a name the widths tell year from day under any DateStyle.
            [Name(_), Bare(first), Bare(last)] | [Bare(first), Name(_), Bare(last)] if last.is_long() => {
                first.is_long()
            }
            [Name(_), Bare(first), ..] | [Bare(first), ..] => first.is_long() || self.order == DateOrder::Ymd,
            _ => false,
        }
    }

    fn find_layout(&self) -> Option<Layout> {
        debug_assert!(self.parts.len() <= 3, "DT1");
        let has_name = self.has_name();
        let candidates: &[Layout] = match (self.parts.first()?, self.year_leads()) {
            (Part::Bare(_), true) => &[YMD, YDM],
            (Part::Bare(_), false) if has_name || self.order == DateOrder::Dmy => &[DMY, DYM],
            (Part::Bare(_), false) => &[MDY, MYD],
            (Part::Name(_), true) => &[MYD],
            (Part::Name(_) | Part::Labelled(..), _) => &[YMD, MDY, DMY, MYD, YDM, DYM],
        };
        let suits = |position: usize, role: Role| match self.parts[position] {
            Part::Bare(_) => (position, role) != (2, Month),
            Part::Name(_) => role == Month,
            Part::Labelled(Month, _) if has_name => role == Day,
            Part::Labelled(label, _) => role == label,
        };
        let mut candidates = candidates.iter().copied();
        candidates.find(|layout| (0..self.parts.len()).all(|position| suits(position, layout[position])))
    }
}
