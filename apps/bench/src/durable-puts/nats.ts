// A JetStream key-value bucket or stream on three NATS servers, and a minimal client of its leader. NATS acknowledges a put
// without syncing it, so its figures are not those of a durable store.
import { execFileSync, spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { stopChildren } from './etcd.ts'
import type { MeasuredStore } from './etcd.ts'
import { PeerConnection, dial, onceStarted } from './peer-connection.ts'

const SERVER = '/usr/sbin/nats-server'
const MEMBERS = [0, 1, 2]
const LINE_END = Buffer.from('\r\n')
const BUCKET = {
  name: 'KV_bench',
  subjects: ['$KV.bench.>'],
  storage: 'file',
  num_replicas: MEMBERS.length,
  max_msgs_per_subject: 1,
  discard: 'new',
}
const STREAM = {
  name: 'bench',
  subjects: ['records'],
  storage: 'file',
  num_replicas: MEMBERS.length,
}

/** Whether Debian's `nats-server` is installed. */
export function hasNats(): boolean {
  return existsSync(SERVER)
}

/** Starts a bucket with its data below `directory`, ports from `port`. */
export function startNats(
  directory: string,
  port: number,
  connections: number,
): Promise<MeasuredStore> {
  return start(BUCKET, (key) => `$KV.bench.${key}`, directory, port, connections)
}

/** Likewise starts a stream. A put appends its value, and ignores its key. */
export function startNatsStream(
  directory: string,
  port: number,
  connections: number,
): Promise<MeasuredStore> {
  return start(STREAM, () => 'records', directory, port, connections)
}

async function start(
  stream: typeof STREAM,
  subjectOf: (key: string) => string,
  directory: string,
  port: number,
  connections: number,
): Promise<MeasuredStore> {
  const version = /[\d.]+/.exec(execFileSync(SERVER, ['--version'], { encoding: 'utf8' }))?.[0]
  const children = MEMBERS.map((member) => spawnServer(directory, port, member))
  const stop = (): Promise<void> => stopChildren(children)
  try {
    const leader = await onceStarted('NATS', () => createStream(stream, port))
    const clients = await Promise.all(
      Array.from({ length: connections }, () => open(port + leader)),
    )
    return {
      name: `NATS ${version} (does not sync)`,
      isNative: true,
      put: (key, value, at = 0) => request(clients[at % connections]!, subjectOf(key), value),
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

function spawnServer(directory: string, port: number, member: number): ChildProcess {
  const route = (of: number): string => `nats://127.0.0.1:${port + 10 + of}`
  const options = {
    name: member,
    addr: '127.0.0.1',
    port: port + member,
    store_dir: join(directory, String(member)),
    cluster_name: 'bench',
    cluster: route(member),
    routes: MEMBERS.map(route).join(','),
  }
  const flags = Object.entries(options).map(([name, value]) => `--${name}=${value}`)
  return spawn(SERVER, ['--jetstream', ...flags], { stdio: 'ignore' })
}

/** Returns the member that leads the stream. */
async function createStream(stream: typeof STREAM, port: number): Promise<number> {
  const client = await open(port)
  // A cluster without a leader may not respond.
  client.socket.setTimeout(1_000, () => client.socket.destroy())
  try {
    const response = await request(
      client,
      `$JS.API.STREAM.CREATE.${stream.name}`,
      Buffer.from(JSON.stringify(stream)),
    )
    const { leader } = (JSON.parse(response) as { cluster: { leader?: string } }).cluster
    if (leader === undefined) throw new Error(response)
    return Number(leader)
  } finally {
    client.socket.destroy()
  }
}

/** The local port names the inbox of a client. */
async function open(port: number): Promise<PeerConnection> {
  const socket = await dial(port)
  socket.write(`CONNECT {"verbose":false}\r\nSUB ${socket.localPort}.* 1\r\n`)
  return new PeerConnection(socket, parseMessage)
}

function request(client: PeerConnection, subject: string, body: Uint8Array): Promise<string> {
  return client.request((id) => {
    const head = `PUB ${subject} ${client.socket.localPort}.${id} ${body.length}\r\n`
    return Buffer.concat([Buffer.from(head), body, LINE_END])
  })
}

function parseMessage(bytes: Buffer, client: PeerConnection): number {
  const headEnd = bytes.indexOf(LINE_END)
  if (headEnd < 0) return 0
  const [verb, inbox = '', ...rest] = bytes.toString('latin1', 0, headEnd).split(' ')
  const start = headEnd + LINE_END.length
  if (verb === 'PING') client.socket.write('PONG\r\n')
  if (verb !== 'MSG') return start
  const end = start + Number(rest.at(-1))
  if (bytes.length < end + LINE_END.length) return 0
  const body = bytes.toString('utf8', start, end)
  client.settle(
    Number(inbox.split('.')[1]),
    body.includes('"error"') ? new Error(`NATS refused: ${body}`) : body,
  )
  return end + LINE_END.length
}
