// Takes a cluster from three hosts to five and back while it is written to.
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { KvClient } from '@quorate/kv'
import { stopChildren } from '../durable-puts/etcd.ts'
import { forkNode, quorateHosts } from '../durable-puts/quorate.ts'
import type { Load } from './load.ts'

const ADDED = ['d', 'e']
const WRITERS = 8
const DEVIATION_MAX = 0.2
const PHASE_MS_MAX = 900_000

/** @param flags - those of a joining host, without its name */
export async function resize(
  kv: KvClient,
  load: Load,
  flags: Record<string, string>,
): Promise<object> {
  const children = ADDED.map((id) => forkNode({ id, ...flags }))
  try {
    await Promise.all(children.map((child) => once(child, 'message')))
    const toFive = await balance(kv, load, [...quorateHosts, ...ADDED])
    for (const id of ADDED) await kv.admin.drain(id)
    return { toFive, toThree: await balance(kv, load, quorateHosts) }
  } finally {
    await stopChildren(children, 'SIGTERM')
  }
}

/** Writes until only `hosts` have data, each about the same amount. */
async function balance(kv: KvClient, load: Load, hosts: readonly string[]): Promise<object> {
  let isDone = false
  const writing = load.run(WRITERS, () => isDone)
  for (const untilMs = performance.now() + PHASE_MS_MAX; ; await sleep(1_000)) {
    const { shards } = await kv.status()
    const sizes = hosts.map((id) =>
      shards.reduce((sum, { voters, bytes }) => sum + (voters.includes(id) ? bytes : 0), 0),
    )
    const mean = sizes.reduce((sum, bytes) => sum + bytes) / sizes.length
    const deviation = Math.max(...sizes.map((bytes) => Math.abs(bytes / mean - 1)))
    const isPlaced = shards.every(
      ({ voters }) => voters.length <= 3 && voters.every((id) => hosts.includes(id)),
    )
    const isBalanced = isPlaced && deviation <= DEVIATION_MAX
    isDone = isBalanced || performance.now() > untilMs
    const hostMiB = sizes.map((bytes) => Math.round(bytes / 2 ** 20))
    if (isDone) return { ...(await writing), hostMiB, isBalanced }
  }
}
