// One host of a schedule of tasks on real processes.
// The seeded schedule says how long each task takes.
import { setTimeout as sleep } from 'node:timers/promises'
import { paxos } from '@quorate/paxos'
import { raft } from '@quorate/raft'
import { openStore } from 'quorate'
import { answerParent } from './answer-parent.ts'
import type { HostSettings } from './host-process.ts'
import { taskAnswers, taskRelease } from './task-releases.ts'

const { version, algorithm, ...options } = JSON.parse(process.argv[2]!) as HostSettings
const stores = [taskRelease('initial', version, sleep), taskRelease('perKey', version, sleep, 2)]
const consensus = (algorithm === 'raft' ? raft : paxos)()
const store = await openStore({ ...options, shards: 1, consensus, stores })
await store.kv.cluster!.refresh({ timeoutMs: 60_000 })
answerParent(
  taskAnswers(
    store.kv.cluster!,
    store.kv,
    stores.map((definition) => store.use(definition)),
  ),
)
