// A lab's hosts on the simulator: the same settings and commands give the same run, in a browser as in Node.
import type { GroupId, NodeId, StateMachine } from '@quorate/core'
import type { HostedKv } from '@quorate/kv'
import { serveKv } from '@quorate/kv'
import type { Host } from '@quorate/runtime'
import type { Fault, RecordedFrame, SimCluster } from '@quorate/sim'
import { simCluster } from '@quorate/sim'
import { synodPromises } from '../synod/core.ts'
import type { Cluster, Observer } from './cluster.ts'
import type { FaultName } from './commands.ts'
import { CLOCK_JUMP_MS, CLOCK_RATES, FAULT_MS, FAULT_NAMES, NETWORKS } from './commands.ts'
import { MAP_GROUP, groupOf } from './happenings.ts'
import type { LabSettings } from './settings.ts'
import { HOST_NAMES } from './settings.ts'
import { readKey, startStore } from './store.ts'
import type { Flight } from './traffic.ts'
import { Traffic } from './traffic.ts'

const PROMISES = {
  raft: {},
  paxos: { leaderPerEpoch: false, epochsAgree: false },
  synod: synodPromises,
}

/** Creates simulated hosts. `onMachine` receives the state machine of each replica. */
export async function simulatedCluster(
  settings: LabSettings,
  observer: Observer,
  onMachine?: (machine: StateMachine) => void,
): Promise<Cluster> {
  const traffic = new Traffic(observer.onEvent)
  const stores = new Map<NodeId, HostedKv>()
  const groups = Array.from({ length: settings.shards }, (_, shard) => groupOf(shard))
  const ordered = new Set<NodeId>()
  const frames = new WeakMap<Flight, RecordedFrame>()
  let sent = 0
  const onDisk = settings.storage === 'disk'
  const sim: SimCluster = await simCluster({
    seed: settings.seed,
    hosts: HOST_NAMES,
    groups: settings.managed ? [...groups, MAP_GROUP] : groups,
    promises: PROMISES[settings.consensus],
    rightDates: true,
    storage: onDisk ? (await import('./disk.ts')).diskStorage : undefined,
    onFrame(frame) {
      const { from, to, sentMs, arrivedMs: arrivesMs } = frame
      const flight = { id: ++sent, from, to, sentMs, arrivesMs, messages: traffic.take(from, to) }
      frames.set(flight, frame)
      observer.onFlight(flight)
    },
    async program(host, { listener }) {
      if (!ordered.delete(host.id)) observer.onRestart(host.id)
      const kv = await startStore(onMachine ? reporting(host, onMachine) : host, settings, traffic)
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
    reportOf(id, group) {
      const host = sim.host(id)
      return host === undefined || host.replica(group) ? traffic.report(id, group) : undefined
    },
    drop: (flight) => sim.dropFrame(frames.get(flight) as RecordedFrame),
    setCut: (from, to, cut) => sim.setCut(from, to, cut),
    setNetwork: (name) => sim.setNetwork(NETWORKS[name]),
    inject: (host, name) => sim.plan([faultOf(host, name, sim.stored(host)[0] ?? MAP_GROUP)]),
    read: (host, key, reads) =>
      new Promise((resolve) => {
        sim.enter(host, () => resolve(readKey(stores.get(host) as HostedKv, key, reads)))
      }),
    client: (name) => sim.client(name),
    fail: (error) => sim.fail(error),
    close: () => sim.close(),
  }
}

function reporting(host: Host, onMachine: (machine: StateMachine) => void): Host {
  const createReplica: Host['createReplica'] = (options) => {
    onMachine(options.stateMachine)
    return host.createReplica(options)
  }
  return new Proxy(host, {
    get: (target, name): unknown =>
      name === 'createReplica' ? createReplica : Reflect.get(target, name),
  })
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
