// Prefix watches on etcd, all on one gRPC stream, as its own client opens them.
import type { ClientHttp2Session } from 'node:http2'
import { prefixEnd } from '@quorate/kv'
import { field, fieldsOf } from '../durable-puts/etcd.ts'

const HEADER_BYTES = 5
const [CREATED, EVENTS] = [3, 11]

/** Resolves once etcd has confirmed every watch. */
export function etcdWatches(
  session: ClientHttp2Session,
  prefixes: readonly string[],
  onEvent: () => void,
): Promise<void> {
  const stream = session.request({
    ':method': 'POST',
    ':path': '/etcdserverpb.Watch/Watch',
    'content-type': 'application/grpc',
    te: 'trailers',
  })
  const requests = prefixes.flatMap((prefix) => {
    const key = Buffer.from(prefix)
    const message = field(1, Buffer.concat([field(1, key), field(2, prefixEnd(key))]))
    const header = Buffer.alloc(HEADER_BYTES)
    header.writeUInt32BE(message.length, 1)
    return [header, message]
  })
  stream.write(Buffer.concat(requests))
  let created = 0
  let unread = Buffer.alloc(0)
  return new Promise((resolve, reject) => {
    stream.on('error', reject).on('data', (chunk: Buffer) => {
      unread = Buffer.concat([unread, chunk])
      while (unread.length >= HEADER_BYTES) {
        const end = HEADER_BYTES + unread.readUInt32BE(1)
        if (unread.length < end) break
        const message = unread.subarray(HEADER_BYTES, end)
        unread = unread.subarray(end)
        created += fieldsOf(message, CREATED).length
        fieldsOf(message, EVENTS).forEach(() => onEvent())
      }
      if (created === prefixes.length) resolve()
    })
  })
}
