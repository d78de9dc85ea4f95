// The upper bound for durable puts in Node: three processes that write, sync and forward batches over WebSockets,
// with a fixed leader and no consensus, sessions, checksums or recovery.
import type { ChildProcess } from 'node:child_process'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { constants, openSync, write, writeSync } from 'node:fs'
import { join } from 'node:path'
import { WebSocket, WebSocketServer } from 'ws'
import type { MeasuredStore } from './etcd.ts'
import { stopChildren } from './etcd.ts'

/** The log is one file that is filled once and then overwritten. */
const FILE_BYTES = 67_108_864
/** Of a record: the lengths of its key and of its value. */
const HEADER_BYTES = 4

/** One process; the leader has followers. */
export interface PipelineMember {
  readonly path: string
  readonly port: number
  readonly followers: readonly number[]
}

/** Starts the pipeline. Its processes run this program again, with `--member` for {@link runMember}. */
export async function startPipeline(directory: string, port: number): Promise<MeasuredStore> {
  const children: ChildProcess[] = []
  for (const at of [2, 1, 0]) {
    const followers = at === 0 ? [port + 1, port + 2] : []
    const member: PipelineMember = { path: join(directory, String(at)), port: port + at, followers }
    const child = fork(process.argv[1] as string, ['--member', JSON.stringify(member)])
    children.push(child)
    await once(child, 'message')
  }
  const leader = await dial(port)
  const waiting: (() => void)[] = []
  let records: Uint8Array[] = []
  let answered = 0
  leader.on('message', (message: Buffer) => {
    const committed = message.readUInt32LE()
    for (const resolve of waiting.splice(0, committed - answered)) resolve()
    answered = committed
  })
  const flush = (): void => {
    leader.send(Buffer.concat(records))
    records = []
  }
  return {
    name: 'bare pipeline',
    put(key, value) {
      const head = Buffer.allocUnsafe(HEADER_BYTES + key.length)
      head.writeUInt16LE(key.length)
      head.writeUInt16LE(value.length, 2)
      head.write(key, HEADER_BYTES, 'latin1')
      if (records.length === 0) setImmediate(flush)
      records.push(head, value)
      return new Promise<void>((resolve) => waiting.push(resolve))
    },
    async stop() {
      leader.terminate()
      await stopChildren(children)
    },
  }
}

/** Serves one connection: stores its records, and answers how many are durable (at the leader: on a majority). */
export async function runMember({ path, port, followers }: PipelineMember): Promise<void> {
  process.once('disconnect', () => process.exit())
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC)
  writeSync(file, Buffer.alloc(FILE_BYTES))
  const peers = await Promise.all(followers.map(dial))
  const server = new WebSocketServer({ host: '127.0.0.1', port }, () => process.send?.('ready'))
  const [source] = (await once(server, 'connection')) as [WebSocket]
  const values = new Map<string, Buffer>()
  const durable = [0, ...peers.map(() => 0)]
  let [received, answered, position] = [0, 0, 0]
  let pending: Buffer[] = []
  let busy = false

  const onDurable = (member: number, count: number): void => {
    durable[member] = count
    const committed = durable.toSorted((a, b) => a - b)[durable.length >> 1] as number
    if (committed === answered) return
    answered = committed
    const answer = Buffer.allocUnsafe(4)
    answer.writeUInt32LE(committed)
    source.send(answer)
  }
  const flush = (): void => {
    if (busy || pending.length === 0) return
    const batch = Buffer.concat(pending)
    pending = []
    busy = true
    for (const peer of peers) peer.send(batch)
    if (position + batch.length > FILE_BYTES) position = 0
    write(file, batch, 0, batch.length, position, (error) => {
      if (error !== null) throw error
      busy = false
      onDurable(0, received)
      flush()
    })
    position += batch.length
    received += apply(batch, values)
  }
  for (const [at, peer] of peers.entries()) {
    peer.on('message', (message: Buffer) => onDurable(at + 1, message.readUInt32LE()))
  }
  source.on('message', (message: Buffer) => {
    if (pending.push(message) === 1) setImmediate(flush)
  })
}

/** Returns the number of records. */
function apply(batch: Buffer, values: Map<string, Buffer>): number {
  let count = 0
  for (let at = 0; at < batch.length; count++) {
    const value = at + HEADER_BYTES + batch.readUInt16LE(at)
    const end = value + batch.readUInt16LE(at + 2)
    values.set(batch.toString('latin1', at + HEADER_BYTES, value), batch.subarray(value, end))
    at = end
  }
  return count
}

async function dial(port: number): Promise<WebSocket> {
  // A mask of zeros, as between hosts.
  const generateMask = (mask: Buffer): void => void mask.fill(0)
  const socket = new WebSocket(`ws://127.0.0.1:${port}`, { perMessageDeflate: false, generateMask })
  await once(socket, 'open')
  return socket
}
