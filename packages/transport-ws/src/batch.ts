// Packs several frames into a batch, which is sent as one WebSocket message. A frame here is a byte
// array passed to `send`, not a WebSocket frame. Each frame is prefixed with its length as a
// varint.
//
// In a message between hosts, the first byte gives the message type, and the batch follows. On a
// client connection, the message consists of the batch alone.
import { QuorateError } from '@quorate/core'

/** Maximum number of frames in one message. Further frames go into the next message. */
export const BATCH_FRAMES_MAX = 65_536

/** Returns the size of a frame in a batch, including its length prefix. */
export function framedBytes(length: number): number {
  return length + lengthBytes(length)
}

function lengthBytes(length: number): number {
  if (length < 0x80) return 1
  if (length < 0x4000) return 2
  if (length < 0x200000) return 3
  return length < 0x10000000 ? 4 : 5
}

/** Writes a length-prefixed frame at `start`, and returns the offset of the next frame. */
export function writeFrame(target: Uint8Array, start: number, frame: Uint8Array): number {
  let at = start
  let rest = frame.length
  while (rest >= 0x80) {
    target[at++] = (rest % 0x80) | 0x80
    rest = Math.floor(rest / 0x80)
  }
  target[at++] = rest
  target.set(frame, at)
  return at + frame.length
}

/**
 * Returns the frames between `start` and `end` as views into `data`.
 *
 * @throws QuorateError `MALFORMED` if the frames do not fill the range exactly, or a frame exceeds
 *   `frameBytesMax`
 */
export function readFrames(
  data: Uint8Array,
  start: number,
  end: number,
  frameBytesMax: number,
): Uint8Array[] {
  const frames: Uint8Array[] = []
  let at = start
  while (at < end) {
    let length = 0
    let scale = 1
    let byte = 0x80
    while (byte >= 0x80) {
      if (at === end || scale > 0x10000000) throw malformed('a length without an end')
      byte = data[at++] as number
      length += (byte & 0x7f) * scale
      scale *= 0x80
    }
    if (byte === 0 && scale > 0x80) throw malformed('a length not in its shortest form')
    if (length > end - at) throw malformed(`${length} bytes expected, ${end - at} left`)
    if (length > frameBytesMax) throw malformed(`a frame of ${length} bytes, over the limit`)
    if (frames.length === BATCH_FRAMES_MAX) throw malformed('too many frames in one message')
    // Create a plain Uint8Array even if `data` is a Buffer. Callers expect `slice` to return a
    // copy, but a Buffer's `slice` returns a view.
    frames.push(new Uint8Array(data.buffer, data.byteOffset + at, length))
    at += length
  }
  if (frames.length === 0) throw malformed('a message without a frame')
  return frames
}

function malformed(what: string): QuorateError {
  return new QuorateError('MALFORMED', `malformed batch: ${what}`)
}
