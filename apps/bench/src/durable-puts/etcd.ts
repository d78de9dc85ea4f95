// Three members of etcd on loopback, and a minimal Node client: gRPC by hand on HTTP/2 sessions to the leader.
import type { ChildProcess } from 'node:child_process'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { ClientHttp2Session } from 'node:http2'
import { connect, constants } from 'node:http2'
import { join } from 'node:path'
import type { LoadGenerator, Put } from './load.ts'

/** A store that runs for a measurement. */
export interface MeasuredStore {
  /** Its name and version. */
  readonly name: string
  /** Whether its servers are compiled ahead of time, and need no warm-up. */
  readonly isNative?: boolean
  /** Puts one key, durably. */
  readonly put: Put
  /** Makes the measured calls instead of this process. */
  readonly generator?: LoadGenerator
  /** Stops every process. */
  stop(): Promise<void>
}

/** A store that answers reads too. */
export interface ReadableStore extends MeasuredStore {
  /** A linearizable get; resolves with bytes that contain the value. */
  get(key: string, client?: number): Promise<Uint8Array | undefined>
}

/** Whether etcd is installed (Debian packages `etcd-server` and `etcd-client`). */
export function hasEtcd(): boolean {
  try {
    execFileSync('etcd', ['--version'], { stdio: 'ignore' })
    execFileSync('etcdctl', ['version'], { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}

const MEMBERS = [0, 1, 2]

/** Where a member takes clients. */
export function etcdClientUrl(port: number, member: number): string {
  return `http://127.0.0.1:${port + member}`
}

/** Starts one member of a cluster of three, or starts it again on its data. */
export function spawnEtcd(
  directory: string,
  port: number,
  member: number,
  flags: readonly string[] = [],
): ChildProcess {
  const peer = (of: number): string => `http://127.0.0.1:${port + 10 + of}`
  const client = etcdClientUrl(port, member)
  const cluster = MEMBERS.map((of) => `m${of}=${peer(of)}`).join(',')
  const options = {
    name: `m${member}`,
    'data-dir': join(directory, `m${member}`),
    'log-level': 'error',
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer(member),
    'initial-advertise-peer-urls': peer(member),
    'initial-cluster': cluster,
    'initial-cluster-state': 'new',
  }
  const set = Object.entries(options).flatMap(([name, value]) => [`--${name}`, value])
  return spawn('etcd', [...set, ...flags], { stdio: 'ignore' })
}

/** Its version, for a table. */
export function etcdVersion(): string {
  const [first = ''] = execFileSync('etcd', ['--version'], { encoding: 'utf8' }).split('\n')
  return first.replace('etcd Version: ', '')
}

/** A cluster of etcd, and where its leader takes clients. */
export interface MeasuredEtcd extends ReadableStore {
  readonly leader: string
  readonly pids: readonly number[]
  readonly session: ClientHttp2Session
  /** All connections; `session` is the first. */
  readonly sessions: readonly ClientHttp2Session[]
}

/** Starts a cluster with its data below `directory`, ports from `port`. */
export async function startEtcd(
  directory: string,
  port: number,
  connections = 1,
): Promise<MeasuredEtcd> {
  const children = MEMBERS.map((member) => spawnEtcd(directory, port, member))
  const stopAll = (): Promise<void> => stopChildren(children)
  try {
    const leader = await findEtcdLeader(MEMBERS.map((member) => etcdClientUrl(port, member)))
    const sessions = Array.from({ length: connections }, () => connect(leader).setMaxListeners(0))
    await Promise.all(sessions.map((each) => once(each, 'connect')))
    const session = sessions[0] as ClientHttp2Session
    return {
      name: `etcd ${etcdVersion()} (Node client)`,
      isNative: true,
      leader,
      pids: children.map(({ pid }) => pid as number),
      session,
      sessions,
      put: (key, value, at = 0) =>
        grpcPut(sessions[at % connections] as ClientHttp2Session, key, value),
      get: (key, at = 0) =>
        grpcCall(
          sessions[at % connections] as ClientHttp2Session,
          'etcdserverpb.KV/Range',
          field(1, Buffer.from(key)),
        ),
      async stop() {
        for (const each of sessions) each.destroy()
        await stopAll()
      },
    }
  } catch (error) {
    await stopAll()
    throw error
  }
}

/** The client address of the member that leads. */
export async function findEtcdLeader(endpoints: readonly string[]): Promise<string> {
  for (let attempt = 0; attempt < 100; attempt++) {
    try {
      const output = execFileSync(
        'etcdctl',
        ['--endpoints', endpoints.join(','), 'endpoint', 'status', '-w', 'json'],
        {
          encoding: 'utf8',
          env: { ...process.env, ETCDCTL_API: '3' },
          stdio: ['ignore', 'pipe', 'ignore'],
        },
      )
      const members = JSON.parse(output) as {
        Endpoint: string
        Status: { header: { member_id: number }; leader?: number }
      }[]
      const leader = members.find(({ Status }) => Status.leader === Status.header.member_id)
      if (leader !== undefined) return leader.Endpoint
    } catch {
      // Not up yet.
    }
    await new Promise((resolve) => setTimeout(resolve, 100))
  }
  throw new Error('etcd has no leader after ten seconds')
}

/** `etcdserverpb.KV/Put` with a PutRequest of key (field 1) and value (field 2). */
export async function grpcPut(
  session: ClientHttp2Session,
  key: string,
  value: Uint8Array,
): Promise<void> {
  const message = Buffer.concat([field(1, Buffer.from(key)), field(2, value)])
  await grpcCall(session, 'etcdserverpb.KV/Put', message)
}

/** A call of gRPC with one message each way; resolves with the answer. */
export function grpcCall(
  session: ClientHttp2Session,
  method: string,
  message: Buffer,
): Promise<Buffer> {
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(message.length, 1)
  return new Promise((resolve, reject) => {
    const stream = session.request({
      [constants.HTTP2_HEADER_METHOD]: 'POST',
      [constants.HTTP2_HEADER_PATH]: `/${method}`,
      [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc',
      [constants.HTTP2_HEADER_TE]: 'trailers',
    })
    const chunks: Buffer[] = []
    stream.on('data', (chunk: Buffer) => chunks.push(chunk))
    // An error may come in the headers alone, without trailers.
    const onClose = (): void => reject(new Error('etcd gave no result'))
    stream.on('trailers', (trailers) => {
      // Creating an error for every call would slow the client down.
      stream.off('close', onClose)
      if (trailers['grpc-status'] === '0') resolve(Buffer.concat(chunks).subarray(5))
      else reject(new Error(`etcd refused: ${String(trailers['grpc-message'])}`))
    })
    stream.on('error', reject)
    stream.on('close', onClose)
    stream.end(Buffer.concat([prefix, message]))
  })
}

/** A field of bytes in a message. */
export function field(number: number, bytes: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...varint(bytes.length)]), bytes])
}

/** A field with a number. */
export function varintField(number: number, value: number): Buffer {
  return Buffer.from([number << 3, ...varint(value)])
}

/** Every occurrence of a field in a message of numbers and bytes. Numbers stay encoded. */
export function fieldsOf(message: Buffer, wanted: number): Buffer[] {
  const found: Buffer[] = []
  let at = 0
  const number = (): number => {
    let value = 0
    for (let scale = 1; ; scale *= 128) {
      const byte = message[at++] as number
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
    }
  }
  while (at < message.length) {
    const key = number()
    const isNumber = (key & 7) === 0
    const start = at
    const length = number()
    const bytes = isNumber ? message.subarray(start, at) : message.subarray(at, at + length)
    if (!isNumber) at += length
    if (key >> 3 === wanted) found.push(bytes)
  }
  return found
}

/** The first occurrence of a required field. */
export function fieldOf(message: Buffer, wanted: number): Buffer {
  const [first] = fieldsOf(message, wanted)
  if (first !== undefined) return first
  throw new Error(`an answer of etcd without field ${wanted}`)
}

function varint(value: number): readonly number[] {
  const bytes: number[] = []
  let rest = value
  for (; rest >= 0x80; rest >>>= 7) bytes.push((rest & 0x7f) | 0x80)
  return [...bytes, rest]
}

/** Ends processes; resolves when all have ended. */
export async function stopChildren(
  children: readonly ChildProcess[],
  signal: NodeJS.Signals = 'SIGKILL',
): Promise<void> {
  await Promise.all(
    children.map(async (child) => {
      if (child.exitCode !== null || child.signalCode !== null) return
      const exited = once(child, 'exit')
      child.kill(signal)
      await exited
    }),
  )
}
