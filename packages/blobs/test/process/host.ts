// A host with real files and sockets, which a test controls through messages.
import { createReadStream, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createKv } from '@quorate/kv'
import { raft } from '@quorate/raft'
import { hashRing } from '@quorate/ring'
import { createHost } from '@quorate/runtime'
import { fsStorage } from '@quorate/storage-fs'
import { webSockets } from '@quorate/transport-ws'
import type { Blobs } from '../../src/index.ts'
import { createBlobs } from '../../src/index.ts'
import { mebibytes, readDigest } from '../support/content.ts'

const [id = '', data = '', all = '', mode] = process.argv.slice(2)
const members = all.split(',')
const rejoin = mode === 'rejoin'
const transport = webSockets({ listen: { host: '127.0.0.1', port: 0 } })
const storage = fsStorage(join(data, 'log'), { segmentBytes: 1 << 20, ballastBytes: 0 })
const host = await createHost({ id, transport, storage, rejoin })
let blobs: Blobs
let isKvWhole: () => Promise<boolean>

const commands = {
  setPeer: (peer: string, port: number) => host.setPeer(peer, `ws://127.0.0.1:${port}`),
  async open(blockBytes: number, leaseMs: number) {
    const replicas = members.length
    const partitioner = hashRing({ members, shards: 1, replicas })
    const consensus = raft({ electionTimeoutMs: 400, heartbeatIntervalMs: 50 })
    const kv = await createKv({
      host,
      consensus,
      partitioner,
      rejoin,
      managed: { intervalMs: 100 },
    })
    isKvWhole = async () =>
      host.replicas().filter((replica) => replica.consensus().membership.voters.includes(id))
        .length === 2 && (await kv.status()).shards.every(({ underReplicated }) => !underReplicated)
    blobs = await createBlobs({
      host,
      kv,
      directory: join(data, 'blobs'),
      replicas,
      blockBytes,
      leaseMs,
      reserveBytes: 0,
      stepTimeoutMs: 120_000,
    })
  },
  put: (name: string, seed: string, count: number) => blobs.put(name, mebibytes(seed, count)),
  putFile: (path: string) => blobs.put('file', createReadStream(path)),
  read: (name: string) => readDigest(blobs, name),
  maintain: () => blobs.maintain(),
  isWhole: async () => (await isKvWhole()) && (await blobs.health()).underReplicated === 0,
  // On Linux, `maxRSS` starts at the size of the test's process, which would hide any growth below it.
  peakMebibytes: () => {
    const status = process.platform === 'linux' ? readFileSync('/proc/self/status', 'utf8') : ''
    return Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1] ?? process.resourceUsage().maxRSS) / 1024
  },
}
export type Commands = typeof commands

process.on('disconnect', () => process.exit())
process.on('message', ([call, name, ...args]: [number, keyof Commands, ...unknown[]]) => {
  Promise.resolve(Reflect.apply(commands[name], undefined, args)).then(
    (value: unknown) => process.send?.({ call, value }),
    (error: unknown) => process.send?.({ call, error: String(error) }),
  )
})
process.send?.({ port: transport.port })
