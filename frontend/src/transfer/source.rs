//! An input file as UTF-8 text: unzipped, decoded, without a byte-order mark, and readable more than once.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read, Seek};
use std::path::Path;

use anyhow::{Context, Result, bail};
use clap::ValueEnum;
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use flate2::bufread::MultiGzDecoder;

use crate::backup::progress;

/// Most bytes of one document or record: the limit of a row.
pub(super) const RECORD_BYTES_MAX: usize = 64 << 20;
const BUFFER_BYTES: usize = 64 << 10;
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// The formats of files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// An array of documents, or documents one after the other.
    Json,
    /// One document on each line.
    Jsonl,
    /// Separated values under a header.
    Csv,
}

/// A file's name in lower case and without `.gz`: its stem and its extension.
pub(super) fn name_parts(path: &Path) -> (String, String) {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let name = name.strip_suffix(".gz").unwrap_or(&name);
    let (stem, extension) = name.rsplit_once('.').unwrap_or((name, ""));
    (stem.to_owned(), extension.to_owned())
}

impl Format {
    /// The format that a file's name stands for.
    pub(super) fn of(path: &Path) -> Option<Format> {
        match name_parts(path).1.as_str() {
            "json" => Some(Format::Json),
            "jsonl" | "ndjson" => Some(Format::Jsonl),
            "csv" | "tsv" => Some(Format::Csv),
            _ => None,
        }
    }
}

/// An open input file.
pub(super) struct Source {
    file: File,
    encoding: Option<&'static Encoding>,
}

impl Source {
    /// Opens a file, or standard input for `-`. A pipe is copied to a temporary file.
    pub(super) fn open(path: &Path, encoding: Option<&'static Encoding>) -> Result<Source> {
        let spool = |input: &mut dyn Read| {
            let mut file = tempfile::tempfile()?;
            io::copy(input, &mut file).map(|_| file)
        };
        if path == Path::new("-") {
            let file = spool(&mut io::stdin())?;
            return Ok(Source { file, encoding });
        }
        let mut file = File::open(path)?;
        if !file.metadata()?.is_file() {
            file = spool(&mut file)?;
        }
        Ok(Source { file, encoding })
    }

    /// The text from its start, under a progress bar. An earlier one must not be read any more.
    pub(super) fn text(&self, label: &'static str) -> Result<Text> {
        let mut file = self.file.try_clone()?;
        file.rewind()?;
        let bar = progress::bar(label, file.metadata()?.len());
        let mut raw = BufReader::with_capacity(BUFFER_BYTES, bar.wrap_read(file));
        let mut bytes: Box<dyn Read> = match raw.fill_buf()?.starts_with(&GZIP_MAGIC) {
            true => Box::new(MultiGzDecoder::new(raw)),
            false => Box::new(raw),
        };
        let mut head = Vec::new();
        let read = bytes.by_ref().take(4).read_to_end(&mut head);
        read.context("the file cannot be read")?;
        let encoding = match head[..] {
            [b'P', b'K', 3, 4] | [0xd0, 0xcf, 0x11, 0xe0] => {
                bail!("this is a zip archive or a spreadsheet; unpack it, or save it as CSV")
            }
            [0xff, 0xfe, 0, 0] | [0, 0, 0xfe, 0xff] => bail!("line 1: UTF-32 is not supported; save the file as UTF-8"),
            [1..=255, 0, ..] => UTF_16LE,
            [0, 1..=255, ..] => UTF_16BE,
            _ => UTF_8,
        };
        Ok(Text {
            bytes: BufReader::with_capacity(BUFFER_BYTES, Box::new(Cursor::new(head).chain(bytes))),
            // A byte-order mark overrides it.
            decoder: Some(self.encoding.unwrap_or(encoding).new_decoder()),
            decoded: Vec::new(),
            at: 0,
            invalid: None,
            line: 1,
            is_after_return: false,
        })
    }
}

/// Valid UTF-8, byte by byte.
pub(super) struct Text {
    bytes: BufReader<Box<dyn Read>>,
    /// `None` after the last byte.
    decoder: Option<Decoder>,
    decoded: Vec<u8>,
    at: usize,
    /// The encoding, if what follows the decoded text is not valid in it.
    invalid: Option<&'static Encoding>,
    line: u64,
    is_after_return: bool,
}

impl Text {
    /// The line of the next byte, from 1. A line ends in LF, CR LF or CR.
    pub(super) fn line(&self) -> u64 {
        self.line
    }

    /// The next byte, which stays unread.
    #[inline]
    pub(super) fn peek(&mut self) -> Result<Option<u8>> {
        if self.at == self.decoded.len() {
            self.decode()?;
        }
        Ok(self.decoded.get(self.at).copied())
    }

    /// Reads a byte.
    #[inline]
    pub(super) fn next(&mut self) -> Result<Option<u8>> {
        let Some(byte) = self.peek()? else { return Ok(None) };
        if byte == 0 {
            bail!("line {}: the file has a NUL character; is it text?", self.line);
        }
        self.at += 1;
        self.line += u64::from(byte == b'\r' || (byte == b'\n' && !self.is_after_return));
        self.is_after_return = byte == b'\r';
        Ok(Some(byte))
    }

    /// Reads the next byte if it passes a test.
    #[inline]
    pub(super) fn next_if(&mut self, test: impl FnOnce(u8) -> bool) -> Result<Option<u8>> {
        match self.peek()?.is_some_and(test) {
            true => self.next(),
            false => Ok(None),
        }
    }

    /// Skips white space, and gives the byte after it.
    pub(super) fn peek_past_space(&mut self) -> Result<Option<u8>> {
        while self.next_if(|byte| byte.is_ascii_whitespace())?.is_some() {}
        self.peek()
    }

    #[cold]
    fn decode(&mut self) -> Result<()> {
        self.at = 0;
        self.decoded.clear();
        while self.decoded.is_empty() {
            if let Some(encoding) = self.invalid {
                bail!(
                    "line {}: the text is not valid {}; name the file's encoding, for example --encoding windows-1252",
                    self.line,
                    encoding.name()
                );
            }
            let Some(decoder) = &mut self.decoder else { break };
            let input = self.bytes.fill_buf();
            let input = input.with_context(|| format!("line {}: the file is damaged or cut short", self.line))?;
            let is_last = input.is_empty();
            self.decoded.resize(BUFFER_BYTES, 0);
            let (result, read, written) = decoder.decode_to_utf8_without_replacement(input, &mut self.decoded, is_last);
            self.decoded.truncate(written);
            self.bytes.consume(read);
            match result {
                DecoderResult::Malformed(..) => self.invalid = Some(decoder.encoding()),
                DecoderResult::InputEmpty if is_last => self.decoder = None,
                DecoderResult::InputEmpty | DecoderResult::OutputFull => {}
            }
        }
        Ok(())
    }
}
