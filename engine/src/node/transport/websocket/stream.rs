//! Presents the messages of a WebSocket connection as a stream of bytes.

use std::{
    io, mem,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures::{
    AsyncRead, AsyncWrite, FutureExt as _, StreamExt as _, TryStreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream, IntoAsyncRead},
};
use soketto::{Receiver, Sender, base, connection};

use crate::{dht::Failure, node::transport::BoxedStream};

pub(super) struct WebSocketStream {
    reader: IntoAsyncRead<BoxStream<'static, io::Result<Vec<u8>>>>,
    writer: Writer,
}

/// soketto sends with async methods, so a future owns the sender while a message is on its way.
enum Writer {
    Idle(Box<Sender<BoxedStream>>),
    /// The future returns the next state.
    Busy(BoxFuture<'static, Result<Writer, connection::Error>>),
    Closed,
}

impl WebSocketStream {
    pub(super) fn new(builder: connection::Builder<BoxedStream>) -> Self {
        let (sender, receiver) = builder.finish();
        let messages = stream::try_unfold(receiver, receive_message).boxed();
        Self { reader: messages.into_async_read(), writer: Writer::Idle(Box::new(sender)) }
    }
}

async fn receive_message(mut receiver: Receiver<BoxedStream>) -> io::Result<Option<(Vec<u8>, Receiver<BoxedStream>)>> {
    let mut message = Vec::new();
    match receiver.receive_data(&mut message).await {
        Ok(_) => Ok(Some((message, receiver))),
        Err(connection::Error::Closed) => Ok(None),
        Err(error) => Err(convert_error(error)),
    }
}

impl Writer {
    /// Drives the current operation, if any, to completion.
    fn poll_finish(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self::Busy(operation) = self else { return Poll::Ready(Ok(())) };
        let result = ready!(operation.poll_unpin(cx));
        *self = Self::Closed;
        *self = result.map_err(convert_error)?;
        Poll::Ready(Ok(()))
    }
}

impl AsyncRead for WebSocketStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut [u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().reader).poll_read(cx, buf)
    }
}

impl AsyncWrite for WebSocketStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        let writer = &mut self.get_mut().writer;
        ready!(writer.poll_finish(cx))?;
        let Writer::Idle(mut sender) = mem::replace(writer, Writer::Closed) else {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        };

        let message = buf.to_vec();
        *writer = Writer::Busy(Box::pin(async move {
            sender.send_binary_mut(message).await?;
            sender.flush().await?;
            Ok(Writer::Idle(sender))
        }));
        Poll::Ready(Ok(buf.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().writer.poll_finish(cx)
    }

    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let writer = &mut self.get_mut().writer;
        ready!(writer.poll_finish(cx))?;
        if let Writer::Idle(mut sender) = mem::replace(writer, Writer::Closed) {
            *writer = Writer::Busy(Box::pin(async move {
                sender.close().await?;
                Ok(Writer::Closed)
            }));
        }
        writer.poll_finish(cx)
    }
}

fn convert_error(error: connection::Error) -> io::Error {
    match error {
        connection::Error::Io(error) => error,
        connection::Error::Closed => io::ErrorKind::BrokenPipe.into(),
        connection::Error::MessageTooLarge { .. } | connection::Error::Codec(base::Error::PayloadTooLarge { .. }) => {
            let limit = super::MAX_FRAME_SIZE >> 20;
            io::Error::other(Failure::Other(format!("the peer sent a WebSocket message of more than {limit} MiB")))
        }
        other => io::Error::other(other),
    }
}
