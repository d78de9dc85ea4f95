// A core that does what a test says, and records its inputs: so that the driver's promises
// can be checked without an algorithm.
import type {
  Codec,
  ConsensusCore,
  ConsensusFactory,
  ConsensusInit,
  ConsensusStatus,
  Effects,
  Entry,
  Input,
  Membership,
} from '../../../../packages/core/src/index.ts'
import { membershipOf, noEffects } from '../../../../packages/core/src/index.ts'

/** A core under a test's control. */
export interface ScriptedCore extends ConsensusCore<string> {
  /** What it was made from. */
  readonly init: ConsensusInit
  /** Every input so far. */
  readonly inputs: Input<string>[]
  /** What the next inputs of a type give; default nothing. */
  on(type: Input['type'], effects: (input: never) => Partial<Effects<string>>): void
  /** Its status, which a test may change. */
  state: ConsensusStatus
  /** When it wants to be woken. */
  wakeAt: number
  /** The time of the last input. */
  now: number
}

const text: Codec<string> = {
  write: (writer, message) => writer.text(message),
  read: (reader) => reader.text(),
}

/** Makes a factory whose cores a test can find by host. */
export function scriptedConsensus(): ConsensusFactory<string> & {
  readonly cores: Map<string, ScriptedCore>
} {
  const cores = new Map<string, ScriptedCore>()
  return {
    name: 'scripted',
    wireVersion: 1,
    format: 1,
    codec: text,
    cores,
    create(init) {
      const core = scriptedCore(init)
      cores.set(init.id, core)
      return core
    },
  }
}

function scriptedCore(init: ConsensusInit): ScriptedCore {
  const scripts = new Map<string, (input: never) => Partial<Effects<string>>>()
  const inputs: Input<string>[] = []
  const membership: Membership = init.bootstrap ?? membershipOf({ voters: [init.id] })
  let applied = init.appliedIndex
  const core: ScriptedCore = {
    id: init.id,
    init,
    inputs,
    wakeAt: Number.POSITIVE_INFINITY,
    now: init.now,
    state: {
      id: init.id,
      role: 'leader',
      leader: init.id,
      epoch: 1,
      commitIndex: 0,
      appliedIndex: 0,
      firstIndex: 1,
      lastIndex: 0,
      membership,
      peers: [],
    },
    on: (type, effects) => void scripts.set(type, effects),
    step(input, now) {
      inputs.push(input)
      core.now = now
      if (input.type === 'applied') applied = input.index
      return { ...noEffects, ...scripts.get(input.type)?.(input as never) }
    },
    status: () => core.state,
    appliedPosition: () => ({ index: applied, epoch: 1, membership }),
  }
  return core
}

/** A committed entry. */
export function entry(index: number, payload: Uint8Array, kind: Entry['kind'] = 'command'): Entry {
  return { index, epoch: 1, kind, payload }
}
