// One host of a deployment on real processes. Its parent sends calls as messages.
import { randomUUID } from 'node:crypto'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { openStore } from 'quorate'
import { answerParent } from './answer-parent.ts'
import { callByName, release } from './releases.ts'

/** The argument of the process. */
export interface HostSettings {
  readonly id: string
  readonly data: string
  readonly peers: Record<string, string>
  readonly algorithm: string
  readonly version: number
}

const CALL = { timeoutMs: 60_000 }
const { version, algorithm, ...options } = JSON.parse(process.argv[2]!) as HostSettings
const awards = release(version, randomUUID)
const consensus = (algorithm === 'raft' ? raft : paxos)()
const store = await openStore({ ...options, shards: 1, consensus, stores: [awards] })
await store.kv.cluster!.refresh(CALL)

answerParent((shard, name, args) =>
  name === 'verify'
    ? store.kv.cluster!.admin.verify({ restore: false, ...CALL })
    : callByName(store.use(awards).shard(shard, CALL), name, args),
)
