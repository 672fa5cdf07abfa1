//! Reads the output of a process under a deadline, because pipes have no read timeout.

use std::{
    io::{self, BufReader, Read},
    sync::mpsc,
    thread,
};

use super::{
    SESSION_TIMEOUT,
    wait::{Deadline, time_out},
};

/// A pipe with one deadline for all reads. It never reads ahead, so a test can still let it fill up or close it.
pub(crate) struct Pipe {
    /// This is `None` while a thread is blocked on it.
    source: Option<Box<dyn Read + Send>>,
    deadline: Deadline,
    last_chunk: Vec<u8>,
}

impl Pipe {
    pub(crate) fn new(source: impl Read + Send + 'static, deadline: Deadline) -> Self {
        Self { source: Some(Box::new(source)), deadline, last_chunk: Vec::new() }
    }

    fn last_output(&self) -> String {
        format!("The last output:\n{}", String::from_utf8_lossy(&self.last_chunk))
    }
}

impl Read for Pipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.deadline.check(|| self.last_output());
        let mut source = self.source.take().expect("the last read has ended");
        let mut chunk = vec![0; buffer.len()];
        let (result_tx, result_rx) = mpsc::channel();
        thread::spawn(move || {
            let result = source.read(&mut chunk).map(|len| chunk[..len].to_vec());
            let _ = result_tx.send((source, result));
        });

        let Ok((source, result)) = result_rx.recv_timeout(self.deadline.remaining()) else {
            time_out(self.last_output())
        };
        self.source = Some(source);
        self.last_chunk = result?;
        self.last_chunk.as_slice().read(buffer)
    }
}

/// Opens the standard output or standard error of a child process.
pub(crate) fn read_pipe(stream: Option<impl Read + Send + 'static>) -> BufReader<Pipe> {
    BufReader::new(Pipe::new(stream.expect("the stream should be piped"), Deadline::after(SESSION_TIMEOUT)))
}
