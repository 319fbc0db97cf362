//! Collects pairs of measurements and prints them as one Markdown table.

use std::fmt::Write;

use anyhow::{Result, ensure};

/// The rows so far.
#[derive(Default)]
pub struct Report {
    rows: Vec<Row>,
}

/// One line of the table.
struct Row {
    name: String,
    unit: &'static str,
    pairs: Vec<(f64, f64)>,
    more_is_better: bool,
    least: Option<f64>,
}

impl Report {
    /// Adds the pairs (peer, Cambium) of one workload. The peer is PostgreSQL 15 unless the name says otherwise.
    /// `least` is the ratio that is asked for, if any.
    pub fn pairs(
        &mut self,
        name: &str,
        unit: &'static str,
        pairs: Vec<(f64, f64)>,
        more_is_better: bool,
        least: Option<f64>,
    ) {
        let row = Row {
            name: name.to_owned(),
            unit,
            pairs,
            more_is_better,
            least,
        };
        eprintln!("{}", row.line());
        self.rows.push(row);
    }

    /// Adds a figure that only Cambium has.
    pub fn single(&mut self, name: &str, unit: &'static str, value: f64) {
        self.pairs(name, unit, vec![(f64::NAN, value)], false, None);
    }

    /// The table, as Markdown.
    pub fn table(&self) -> String {
        let mut text =
            String::from("| workload | unit | peer | Cambium | ratio | at least |\n|---|---|---:|---:|---:|---:|\n");
        for row in &self.rows {
            let _ = writeln!(text, "{}", row.line());
        }
        text
    }

    /// Holds each ratio against the one that is asked for.
    ///
    /// # Errors
    /// With the rows that stay below it.
    pub fn check(&self) -> Result<()> {
        let missed: Vec<String> = self.rows.iter().filter(|row| !row.is_enough()).map(Row::line).collect();
        ensure!(missed.is_empty(), "below what is asked for:\n{}", missed.join("\n"));
        Ok(())
    }
}

impl Row {
    /// The median of the pairs' ratios; above 1 where Cambium is better.
    fn ratio(&self) -> f64 {
        let ratios = self.pairs.iter().map(|(postgres, cambium)| match self.more_is_better {
            true => cambium / postgres,
            false => postgres / cambium,
        });
        median(ratios.collect())
    }

    fn is_enough(&self) -> bool {
        self.least.is_none_or(|least| self.ratio() >= least)
    }

    fn line(&self) -> String {
        let postgres = median(self.pairs.iter().map(|pair| pair.0).collect());
        let cambium = median(self.pairs.iter().map(|pair| pair.1).collect());
        let least = self.least.map_or(String::new(), |least| format!("{least} ×"));
        let (postgres, ratio) = match postgres.is_nan() {
            true => (String::new(), String::new()),
            false => (short(postgres), format!("{:.2} ×", self.ratio())),
        };
        format!(
            "| {} | {} | {postgres} | {} | {ratio} | {least} |",
            self.name,
            self.unit,
            short(cambium)
        )
    }
}

/// The middle value; of an even number, the mean of the two middle ones.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        length if length % 2 == 1 => values[length / 2],
        length => (values[length / 2 - 1] + values[length / 2]) / 2.0,
    }
}

/// Three significant digits are more than a shared machine can promise.
fn short(value: f64) -> String {
    match value.abs() {
        size if size >= 100.0 => format!("{value:.0}"),
        size if size >= 10.0 => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_median_below_what_is_asked_for_is_an_error() {
        let mut report = Report::default();
        report.single("alone", "", 3.0);
        report.pairs("rate", "/s", vec![(9.0, 1.0), (9.0, 9.0), (9.0, 10.0)], true, Some(1.0));
        report.check().unwrap();

        report.pairs("written", "bytes", vec![(1.0, 2.0)], false, Some(1.0));
        let error = report.check().unwrap_err().to_string();
        assert!(error.contains("written") && !error.contains("rate"), "{error}");
    }
}
