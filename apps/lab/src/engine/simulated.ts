// A lab's hosts on the simulator: the same settings and commands give the same run, in a browser as in Node.
import type { GroupId, NodeId } from '@quorate/core'
import type { Kv } from '@quorate/kv'
import { serveKv } from '@quorate/kv'
import type { Fault, SimCluster } from '@quorate/sim'
import { simCluster } from '@quorate/sim'
import { synodPromises } from '../synod/core.ts'
import type { Cluster, Observer } from './cluster.ts'
import type { FaultName } from './commands.ts'
import { CLOCK_JUMP_MS, CLOCK_RATES, FAULT_MS, FAULT_NAMES, NETWORKS } from './commands.ts'
import { MAP_GROUP, groupOf } from './happenings.ts'
import type { LabSettings } from './settings.ts'
import { HOST_NAMES } from './settings.ts'
import { readKey, startStore } from './store.ts'
import { Traffic } from './traffic.ts'

const PROMISES = {
  raft: {},
  paxos: { leaderPerEpoch: false, epochsAgree: false },
  synod: synodPromises,
}

/** Creates simulated hosts. */
export async function simulatedCluster(
  settings: LabSettings,
  observer: Observer,
): Promise<Cluster> {
  const traffic = new Traffic(observer.onEvent)
  const stores = new Map<NodeId, Kv>()
  const groups = Array.from({ length: settings.shards }, (_, shard) => groupOf(shard))
  const ordered = new Set<NodeId>()
  const onDisk = settings.storage === 'disk'
  const sim: SimCluster = await simCluster({
    seed: settings.seed,
    hosts: HOST_NAMES,
    groups: settings.managed ? [...groups, MAP_GROUP] : groups,
    promises: PROMISES[settings.consensus],
    rightDates: true,
    storage: onDisk ? (await import('./disk.ts')).diskStorage : undefined,
    onFrame: ({ from, to, sentMs, arrivedMs: arrivesMs }) =>
      observer.onFlight({ from, to, sentMs, arrivesMs, messages: traffic.take(from, to) }),
    async program(host, { listener }) {
      if (!ordered.delete(host.id)) observer.onRestart(host.id)
      const kv = await startStore(host, settings, traffic)
      stores.set(host.id, kv)
      await serveKv({ kv, listener, advertise: host.id })
    },
  })
  return {
    get nowMs() {
      return sim.nowMs
    },
    get traceHash() {
      return sim.traceHash
    },
    get failure() {
      return sim.failure
    },
    // The simulator damages only files that an earlier process wrote, so there the fault would mostly do nothing.
    faults: FAULT_NAMES.filter((name) => !onDisk || name !== 'corrupt-disk'),
    run: (untilMs) => sim.run(untilMs),
    perform(act) {
      sim.after(0, act)
      return sim.run(sim.nowMs)
    },
    start(host) {
      ordered.add(host)
      sim.start(host)
    },
    kill: (host) => sim.crash(host),
    stateOf: (host) => (sim.host(host) ? 'up' : sim.isOn(host) ? 'starting' : 'down'),
    statusOf: (host, group) => sim.host(host)?.replica(group)?.consensus(),
    setCut: (from, to, cut) => sim.setCut(from, to, cut),
    setNetwork: (name) => sim.setNetwork(NETWORKS[name]),
    inject: (host, name) => sim.plan([faultOf(host, name, sim.stored(host)[0] ?? MAP_GROUP)]),
    read: (host, key, reads) =>
      new Promise((resolve) => {
        sim.enter(host, () => resolve(readKey(stores.get(host) as Kv, key, reads)))
      }),
    client: (name) => sim.client(name),
    fail: (error) => sim.fail(error),
    close: () => sim.close(),
  }
}

function faultOf(host: NodeId, name: FaultName, group: GroupId): Fault {
  const now = { atMs: 0, host }
  switch (name) {
    case 'pause':
    case 'full-disk':
      return { ...now, kind: name, forMs: FAULT_MS }
    case 'slow-disk':
      return { ...now, kind: name, factor: 200, forMs: FAULT_MS }
    case 'failed-sync':
      return { ...now, kind: name }
    case 'corrupt-disk':
      return { ...now, kind: 'rot', group, entries: 2, how: 'bits' }
    case 'clock-jump':
      return { ...now, kind: 'jump', byMs: CLOCK_JUMP_MS }
    case 'fast-clock':
    case 'slow-clock':
    case 'normal-clock':
      return { ...now, kind: 'drift', rate: CLOCK_RATES[name] }
  }
}
