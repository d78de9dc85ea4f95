// A host whose functions block until the test creates a file. With version 0 it runs the release in `released.mjs`.
import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { paxos } from '@quorate/paxos'
import { defineStore, openStore } from 'quorate'
import { answerParent } from './answer-parent.ts'
import type { HostSettings } from './host-process.ts'

const { id, data, peers, version, algorithm } = JSON.parse(process.argv[2]!) as HostSettings
const [root, current] = [dirname(data), { defineStore, openStore, paxos }]
const library =
  version > 0 ? current : ((await import(join(root, 'released.mjs'))) as typeof current)
const CALL = { timeoutMs: 120_000 }

const jobs = library.defineStore({
  name: 'jobs',
  initial: { done: [] as string[] },
  commands: {
    work({ done }, label: string) {
      done.push(label)
      appendFileSync(join(root, `${label}.starts`), id)
      const gate = join(root, `${label}.gate`)
      // One native call, in which this thread cannot even be interrupted. Release 0.4.0 must be able to stop the function.
      if (version > 0)
        execFileSync('sh', ['-c', 'while [ ! -e "$0" ] && kill -0 $PPID; do sleep 0.1; done', gate])
      else
        while (!existsSync(gate)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
    },
    plan(_, label: string) {
      this.schedule(label, 200, 'work', label)
    },
    done: ({ done }) => done,
  },
})
const consensus = algorithm === 'paxos' ? { consensus: library.paxos() } : {}
const secret = 'the secret of this test'
const store = await library.openStore({
  id,
  data,
  peers,
  secret,
  shards: 1,
  stores: [jobs],
  ...consensus,
})
const shard = store.use(jobs).shard(0, CALL)

answerParent(async (_, name, [label]) => {
  if (name === 'verify') return store.kv.cluster!.admin.verify({ restore: false, ...CALL })
  if (name === 'put') return void (await store.kv.put('key', 'value', CALL))
  if (name === 'peers') return store.host.reachablePeers()
  return shard[name as 'work'](label as string)
})
