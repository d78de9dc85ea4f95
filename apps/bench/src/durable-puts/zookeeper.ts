// Three ZooKeeper servers on loopback, and a minimal client of the leader. A put creates a node or sets its data.
import { spawn } from 'node:child_process'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { stopChildren } from './etcd.ts'
import type { MeasuredStore } from './etcd.ts'
import { PeerConnection, dial, onceStarted } from './peer-connection.ts'

const JAR = '/usr/share/java/zookeeper.jar'
const MEMBERS = [0, 1, 2]
/** The client sends no pings while other stores are measured. */
const SESSION_MS = 3_600_000
const OP = { create: 1, setData: 5 }
const ANY_VERSION = [-1]
/** One ACL with all permissions for everyone, then the flags of a persistent node. */
const OPEN_AND_PERSISTENT = [1, 31, Buffer.from('world'), Buffer.from('anyone'), 0]

/** Whether Debian's `zookeeper` is installed. */
export function hasZooKeeper(): boolean {
  return existsSync(JAR)
}

/** Starts a cluster with its data below `directory`, ports from `port`. */
export async function startZooKeeper(
  directory: string,
  port: number,
  connections: number,
): Promise<MeasuredStore> {
  const children = MEMBERS.map((member) =>
    spawnServer(join(directory, String(member)), port, member),
  )
  const stop = (): Promise<void> => stopChildren(children)
  try {
    const leader = await onceStarted('ZooKeeper', () =>
      Promise.any(MEMBERS.map((member) => asLeader(port + member))),
    )
    const sessions: PeerConnection[] = []
    while (sessions.length < connections) sessions.push(await openSession(leader.port))
    const created = new Set<string>()
    return {
      name: `ZooKeeper ${leader.version}`,
      put(key, value, at = 0) {
        const [op, rest] = created.has(key)
          ? [OP.setData, ANY_VERSION]
          : [OP.create, OPEN_AND_PERSISTENT]
        created.add(key)
        // A nested node would need its parents.
        const path = Buffer.from(`/${key.replaceAll('/', '.')}`)
        return sessions[at % connections]!.request((id) => packet([id, op, path, value, ...rest]))
      },
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

function spawnServer(dataDir: string, port: number, member: number): ChildProcess {
  const settings = {
    dataDir,
    clientPortAddress: '127.0.0.1',
    clientPort: port + member,
    maxClientCnxns: 0,
    maxSessionTimeout: SESSION_MS,
    tickTime: 2_000,
    initLimit: 10,
    syncLimit: 5,
    'admin.enableServer': false,
  }
  const lines = [
    ...Object.entries(settings).map((setting) => setting.join('=')),
    ...MEMBERS.map((of) => `server.${of + 1}=127.0.0.1:${port + 10 + of}:${port + 20 + of}`),
  ]
  const file = join(dataDir, 'zoo.cfg')
  mkdirSync(dataDir)
  writeFileSync(file, lines.join('\n'))
  writeFileSync(join(dataDir, 'myid'), String(member + 1))
  return spawn('java', ['-cp', JAR, 'org.apache.zookeeper.server.quorum.QuorumPeerMain', file], {
    stdio: 'ignore',
  })
}

/** Rejects unless the server on this port leads. */
async function asLeader(port: number): Promise<{ port: number; version: string | undefined }> {
  const socket = await dial(port)
  socket.write('srvr')
  const status = await text(socket)
  if (!status.includes('Mode: leader')) throw new Error(status)
  return { port, version: /version: ([\d.]+)/.exec(status)?.[1] }
}

async function openSession(port: number): Promise<PeerConnection> {
  const socket = await dial(port)
  // Protocol version, last transaction (64 bits), timeout, session (64 bits) and password.
  socket.write(packet([0, 0, 0, SESSION_MS, 0, 0, new Uint8Array(16)]))
  await once(socket, 'data')
  return new PeerConnection(socket, parseResponse)
}

/** A response starts with its length, the request's number, a transaction (64 bits) and an error code. */
function parseResponse(bytes: Buffer, connection: PeerConnection): number {
  const length = bytes.length < 4 ? Infinity : 4 + bytes.readInt32BE(0)
  if (bytes.length < length) return 0
  const code = bytes.readInt32BE(16)
  connection.settle(
    bytes.readInt32BE(4),
    code === 0 ? '' : new Error(`ZooKeeper refused a put with code ${code}`),
  )
  return length
}

/** The length of the packet, then its 32-bit integers and length-prefixed buffers. */
function packet(fields: readonly (number | Uint8Array)[]): Buffer {
  const length = fields.reduce<number>(
    (sum, field) => sum + 4 + (typeof field === 'number' ? 0 : field.length),
    0,
  )
  const bytes = Buffer.allocUnsafe(4 + length)
  let at = bytes.writeInt32BE(length)
  for (const field of fields) {
    at = bytes.writeInt32BE(typeof field === 'number' ? field : field.length, at)
    if (typeof field === 'number') continue
    bytes.set(field, at)
    at += field.length
  }
  return bytes
}
