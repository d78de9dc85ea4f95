// Hosts on one clock with scripted cores, and helpers that make a core return effects.
import type {
  ConsensusStatus,
  Effects,
  Input,
  QuorateError,
  WriteBatch,
} from '../../../../packages/core/src/index.ts'
import { encodeUtf8 } from '../../../../packages/core/src/index.ts'
import {
  createHost,
  type Host,
  type HostOptions,
  type ReplicaOptions,
} from '../../../../packages/runtime/src/index.ts'
import { wrapCommand } from '../../../../packages/runtime/src/lanes/envelope.ts'
import type { HostedReplica } from '../../../../packages/runtime/src/replica/hosted-replica.ts'
import { listMachine } from './list-machine.ts'
import { settlingClock } from '../time/settling-clock.ts'
import { recordedMetrics } from './meters.ts'
import { entry, scriptedConsensus, type ScriptedCore } from './scripted-core.ts'
import { scriptedStorage } from './scripted-storage.ts'
import { createWires } from './wires.ts'

/** A promise that a test can look at without waiting for it. */
export interface Watched {
  /** `pending`, `done`, or the code of its error. */
  state: string
  value?: unknown
  error?: QuorateError
}

export function watch(promise: Promise<unknown>): Watched {
  const watched: Watched = { state: 'pending' }
  promise.then(
    (value) => Object.assign(watched, { state: 'done', value }),
    (error: QuorateError) => Object.assign(watched, { state: error.code ?? error.name, error }),
  )
  return watched
}

export function never(): Promise<never> {
  return new Promise(() => {})
}

/** Opens a replica of `g` that leads, and whose core records the snapshots that are taken. */
async function openOn(host: Host, options: Partial<ReplicaOptions>) {
  const consensus = scriptedConsensus()
  const machine = listMachine()
  const members = { voters: ['a', 'b'] }
  const all = { group: 'g', consensus, stateMachine: machine, members, isNew: true, ...options }
  const replica = (await host.createReplica(all)) as HostedReplica
  const core = consensus.cores.get(host.id) as ScriptedCore
  let seq = 0
  let index = core.init.appliedIndex
  const batch = (more: Partial<WriteBatch> = {}): WriteBatch => ({
    seq: ++seq,
    append: [],
    ...more,
  })
  /** One step of the core with these effects. */
  const emit = (effects: Partial<Effects<string>>): void => {
    core.on('receive', () => effects)
    replica.receive('b', 'go')
    core.on('receive', () => ({}))
  }
  const commitPayloads = (payloads: readonly Uint8Array[]): void =>
    emit({ apply: payloads.map((payload) => entry(++index, payload)) })
  const record = (): void =>
    core.on('snapshotTaken', ({ snapshot }) => ({ persist: batch({ snapshot }) }))
  record()
  return {
    replica,
    core,
    machine,
    batch,
    emit,
    record,
    commitPayloads,
    /** Commits commands that another replica has proposed. */
    commit: (...texts: readonly string[]): void =>
      commitPayloads(texts.map((text) => wrapCommand({ high: 1, low: 2 }, 1, encodeUtf8(text)))),
    become(state: Partial<ConsensusStatus>): void {
      core.state = { ...core.state, ...state }
      emit({ statusChanged: true })
    },
    inputs: <Type extends Input['type']>(type: Type) =>
      core.inputs.filter((input): input is Input<string> & { type: Type } => input.type === type),
  }
}

export function world() {
  const clock = settlingClock()
  const wires = createWires(clock)
  const start = async (
    id: string,
    options: Partial<HostOptions> = {},
    storage = scriptedStorage(),
  ) => {
    const metrics = recordedMetrics()
    const warnings: string[] = []
    const warn = (_fields: object, message: string): void => void warnings.push(message)
    const logger = { debug() {}, info() {}, warn, error() {} }
    const transport = wires.transport(id)
    const host = await createHost({ id, clock, storage, transport, metrics, logger, ...options })
    await clock.settle()
    const open = (of: Partial<ReplicaOptions> = {}) => openOn(host, of)
    return { host, storage, transport, metrics, warnings, open }
  }
  /** A host with one replica. */
  const member = async (
    id: string,
    options: Partial<HostOptions> = {},
    of: Partial<ReplicaOptions> = {},
  ) => {
    const started = await start(id, options)
    return { clock, wires, ...started, ...(await started.open(of)) }
  }
  return { clock, wires, start, member }
}

export type Member = Awaited<ReturnType<ReturnType<typeof world>['member']>>
