// Three releases of one program. They edit and add commands, use random values and timers, and migrate the state twice.
import { defineStore } from '@quorate/cluster'
import type { CommandContext, StoreDefinition } from '@quorate/cluster'

export const SHARDS = 2

/** What a command returns, and what the state must hold for it from then on. */
export type Award = readonly [position: number, points: number, token: string]

/** The state of a shard, in the same form for every version. */
export interface Dump {
  readonly awards: Record<string, Award>
  readonly order: readonly string[]
  /** How often the timer of each award has fired. */
  readonly settled: Record<string, number>
  /** The labels of the slow commands that have taken effect. */
  readonly worked: readonly string[]
  readonly versions: readonly number[]
}

interface State {
  /** Version 1 has `byId`, and later versions have `awards`. Version 3 stores hundredths of points. */
  byId?: Record<string, Award>
  awards?: Record<string, Award>
  order: string[]
  settled: Record<string, number>
  worked: string[]
  versions: number[]
}

const MIGRATIONS = {
  2(state: State): void {
    state.awards = state.byId!
    delete state.byId
    state.versions.push(2)
  },
  3(state: State): void {
    state.awards = scaled(state.awards!, (points) => points * 100)
    state.versions.push(3)
  },
}

function scaled(
  awards: Record<string, Award>,
  scale: (points: number) => number,
): Record<string, Award> {
  return Object.fromEntries(
    Object.entries(awards).map(([id, [position, points, token]]) => [
      id,
      [position, scale(points), token],
    ]),
  )
}

/** @param spend - blocks a simulated host */
export function release(
  version: number,
  newToken: () => string,
  spend?: (label: string, ms: number) => void,
): StoreDefinition {
  const field = version === 1 ? 'byId' : 'awards'
  const unit = version === 3 ? 100 : 1
  function award(this: CommandContext, state: State, id: string, asked: number): Award {
    const [position, token] = [state.order.push(id) - 1, newToken()]
    const points = Math.min(asked, 1_200 / version)
    state[field]![id] = [position, points * unit, token]
    this.schedule(id, asked, 'settle', id)
    if (asked % 10 === 0) throw new Error('refused')
    return [position, points, token]
  }
  return defineStore({
    name: 'awards',
    version,
    shards: SHARDS,
    snapshots: { everyEntries: 50, keepEntries: 5 },
    initial: { [field]: {}, order: [], settled: {}, worked: [], versions: [version] } as State,
    functionTimeoutMs: spend && 2_000,
    migrations: Object.fromEntries(
      Object.entries(MIGRATIONS)
        .slice(0, version - 1)
        .map(([to, migrate]) => [
          to,
          (state: State) => {
            migrate(state)
            spend?.(`migration-${to}`, 1_500)
          },
        ]),
    ),
    commands: {
      award,
      work(state: State, label: string, ms: number) {
        state.worked.push(label)
        spend?.(label, ms)
      },
      planWork(_: State, label: string, ms: number) {
        this.schedule(label, 0, 'work', label, ms)
      },
      ...(version > 1 && { bonus: award }),
      settle: (state: State, id: string) => (state.settled[id] = (state.settled[id] ?? 0) + 1),
    },
    queries: {
      scan: (_, label: string, ms: number) => spend?.(label, ms),
      dump: (state): Dump => ({
        ...state,
        awards: scaled(state[field]!, (points) => points / unit),
      }),
    },
  })
}

/** Calls a function of a store by its name. */
export function callByName(
  calls: unknown,
  name: string,
  args: readonly unknown[],
): Promise<unknown> {
  return (calls as Record<string, (...given: unknown[]) => Promise<unknown>>)[name]!(...args)
}
