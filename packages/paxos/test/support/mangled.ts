// Messages of a group that something has changed on their way: every number of one may be another. Whatever
// can still be read is given to a copy of its receiver, which must not throw.
import type { NodeId, Random } from '@quorate/core'
import { createRandom, decode, encode, isQuorateError } from '@quorate/core'
import { explorablePaxos } from '@quorate/test-support/paxos/explorable'
import { paxosCodec } from '../../src/wire/codec.ts'
import type { PaxosCore } from '../../src/core.ts'
import type { PaxosMessage } from '../../src/index.ts'
import type { ChaosOptions } from '../simulation/chaos.ts'
import { chaos } from '../simulation/chaos.ts'

// How many copies of each message are mangled.
const TRIES = 6

type Copyable = PaxosCore & { clone(): Copyable }

/** Runs a group under faults, and says which mangled messages a replica threw for. */
export function thrownFor(options: Omit<ChaosOptions, 'consensus'>): readonly string[] {
  const random = createRandom(options.seed).fork('mangled')
  const thrown: string[] = []
  const plain = explorablePaxos(options.paxos)
  const consensus: ChaosOptions['consensus'] = {
    ...plain,
    create: (init) => {
      const core = plain.create(init) as Copyable
      const step = core.step.bind(core)
      core.step = (input, now) => {
        for (let n = 0; input.type === 'receive' && n < TRIES; n++) {
          const found = tryMangled(core.clone(), input.from, input.message, now, random)
          if (found !== undefined) thrown.push(found)
        }
        return step(input, now)
      }
      return core
    },
  }
  chaos({ ...options, consensus })
  return thrown
}

function tryMangled(
  core: Copyable,
  from: NodeId,
  message: PaxosMessage,
  now: number,
  random: Random,
): string | undefined {
  const given: PaxosMessage[] = []
  try {
    // What a replica holds now may matter only when the next message comes.
    for (let n = 0; n < 3; n++) {
      const mangled = n === 2 ? message : readable(mangle(message, random) as PaxosMessage)
      if (mangled === undefined) continue
      given.push(mangled)
      core.step({ type: 'receive', from, message: mangled }, now)
    }
    return undefined
  } catch (error) {
    return `${String(error)} for ${JSON.stringify(given)}`
  }
}

/** The message as it would arrive, unless it cannot be encoded, or it would be refused as malformed. */
function readable(message: PaxosMessage): PaxosMessage | undefined {
  let bytes: Uint8Array
  try {
    bytes = encode(paxosCodec, message)
  } catch {
    return undefined
  }
  try {
    return decode(paxosCodec, bytes)
  } catch (error) {
    if (isQuorateError(error, 'MALFORMED')) return undefined
    throw error
  }
}

/** A copy with some numbers and flags changed, however deep they are. */
function mangle(value: unknown, random: Random, name = ''): unknown {
  if (value instanceof Uint8Array || value === undefined || typeof value === 'string') return value
  // Of another membership hardly anything counts.
  const rarely = name === 'config' ? 20 : 5
  if (typeof value === 'boolean') return random.below(rarely) === 0 ? !value : value
  if (typeof value === 'number') {
    return random.below(rarely) === 0 ? otherNumber(value, random) : value
  }
  if (Array.isArray(value)) return value.map((item) => mangle(item, random))
  const entries = Object.entries(value as object)
  return Object.fromEntries(entries.map(([key, each]) => [key, mangle(each, random, key)]))
}

function otherNumber(value: number, random: Random): number {
  const others = [0, 1, value + 1, value - 1, value + 4_096, value - 4_096, 2 * value, 2 ** 50]
  return Math.max(0, others[random.below(others.length)] as number)
}
