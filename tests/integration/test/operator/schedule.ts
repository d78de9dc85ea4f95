// Generates what an operator does to a cluster, from a seed. The same schedule runs in the simulator and on processes.
import type { NodeId, Random } from '@quorate/core'
import { createRandom } from '@quorate/core'

/** The host names for scaling. There are few, so that names are reused. */
export const HOSTS: readonly NodeId[] = ['a', 'b', 'c', 'd', 'e']
/** Enough names to replace three hosts. */
export const ALL_HOSTS: readonly NodeId[] = [...HOSTS, 'f']
export const SHARDS = 3
export const REPLICAS = 3

/** The option that a host is started with a wrong value of. */
export type Mistake = 'shards' | 'replicas' | 'consensus' | 'peers'

/** One action; `operator.ts` says what each does and expects. */
export type Step =
  | {
      readonly type:
        | 'join'
        | 'wipe'
        | 'vanish'
        | 'cancel-drain'
        | 'leave-undrained'
        | 'start-removed'
      readonly host: NodeId
    }
  | { readonly type: 'remove'; readonly host: NodeId; readonly isDead: boolean }
  | { readonly type: 'restart'; readonly hosts: readonly NodeId[]; readonly downMs: number }
  | { readonly type: 'wipe-beside-laggard'; readonly host: NodeId; readonly laggard: NodeId }
  | {
      readonly type: 'misconfigure'
      readonly host: NodeId
      readonly mistake: Mistake
      readonly isWiped: boolean
    }
  | { readonly type: 'replicas'; readonly factor: number }
  | DiskFault

/** A disk is slow or hangs for `forMs`. The next step begins after `leadMs`, usually during the fault. */
export interface DiskFault {
  readonly type: 'slow-disk' | 'hang-disk'
  readonly host: NodeId
  readonly forMs: number
  readonly leadMs: number
}

export interface Schedule {
  readonly seed: number
  /** The initial members. Their command lists them as peers; the command of any other host joins. */
  readonly initial: readonly NodeId[]
  readonly steps: readonly Step[]
}

/** The cluster sizes that a schedule passes through. */
const ROUTES = [
  [1, 3, 5, 3, 1],
  [3, 5, 3, 4],
  [3, 1, 3],
  [5, 3, 5],
  [3, 4, 2, 3],
] as const
const MISTAKES: readonly Mistake[] = ['shards', 'replicas', 'consensus', 'peers']

/** The cluster after the steps so far. */
interface Model {
  members: readonly NodeId[]
  /** Former members that still have their disks. */
  removed: readonly NodeId[]
  factor: number
}

type Change = (model: Model, random: Random) => Step[]

/** Scales along a route, with about `incidents` other steps in between. Consecutive seeds cover all routes. */
export function scheduleOf(seed: number, incidents: number): Schedule {
  const [first, ...sizes] = ROUTES[seed % ROUTES.length] ?? ROUTES[0]
  const changes = sizes.flatMap((size, at) => {
    const by = size - (sizes[at - 1] ?? first)
    return Array.from({ length: Math.abs(by) }, () => (by > 0 ? grow : shrink))
  })
  return withIncidents(seed, HOSTS.slice(0, first), changes, incidents)
}

/** Replaces every initial member by a host with a new name. Every third seed first grows from a single host. */
export function replacementOf(seed: number, incidents: number): Schedule {
  const originals = ['a', 'b', 'c']
  const initial = seed % 3 === 0 ? ['a'] : originals
  const add =
    (host: NodeId): Change =>
    (model, random) =>
      grow(model, random, [host])
  const remove: Change = (model, random) => shrink(model, random, originals)
  const changes = [
    ...originals.slice(initial.length).map(add),
    ...['d', 'e', 'f'].flatMap((host) => [add(host), remove]),
  ]
  return withIncidents(seed, initial, changes, incidents)
}

/** Adds a slow disk, a brief hang, and a hang that outlasts the disk timeout of 20 s, each on a member. */
export function withDiskFaults(schedule: Schedule): Schedule {
  const random = createRandom(schedule.seed).fork('disks')
  const faults = (
    [
      { type: 'slow-disk', forMs: 5_000 + random.below(15_000) },
      { type: 'hang-disk', forMs: 1_000 + random.below(14_000) },
      { type: 'hang-disk', forMs: 24_000 + random.below(6_000) },
    ] as const
  ).map((fault) => ({ fault, after: random.below(schedule.steps.length) }))
  let members = schedule.initial
  const steps = schedule.steps.flatMap((step, at): Step[] => {
    if (step.type === 'join') members = [...members, step.host]
    if (step.type === 'remove') members = without(members, step.host)
    const added = faults
      .filter(({ after }) => after === at)
      .map(({ fault }) => ({
        ...fault,
        host: pick(random, members),
        leadMs: pick(random, [0, 1_000, 8_000]),
      }))
    return [step, ...added]
  })
  return { ...schedule, steps }
}

/** Replaces a vanished machine at once, after one of the steps that leave enough replicas. It is often the first host. */
export function withSilentLoss(schedule: Schedule): Schedule {
  const random = createRandom(schedule.seed).fork('silent loss')
  const model: Model = { members: schedule.initial, removed: [], factor: REPLICAS }
  const places = schedule.steps.flatMap((step, at) => {
    if (step.type === 'join') model.members = [...model.members, step.host]
    if (step.type === 'remove') model.members = without(model.members, step.host)
    if (step.type === 'replicas') model.factor = step.factor
    const host = random.below(2) === 0 ? (model.members[0] as NodeId) : pick(random, model.members)
    return toleratesLoss(model) ? [{ at, host }] : []
  })
  if (places.length === 0) return schedule
  const { at, host } = pick(random, places)
  return { ...schedule, steps: schedule.steps.toSpliced(at + 1, 0, { type: 'vanish', host }) }
}

function withIncidents(
  seed: number,
  initial: readonly NodeId[],
  changes: Change[],
  incidents: number,
): Schedule {
  const random = createRandom(seed).fork('operator')
  const model: Model = { members: initial, removed: [], factor: REPLICAS }
  for (let count = 0; count < incidents; count++)
    changes.splice(random.below(changes.length + 1), 0, incident)
  return { seed, initial, steps: changes.flatMap((change) => change(model, random)) }
}

function grow(model: Model, random: Random, among = HOSTS): Step[] {
  const host = pick(
    random,
    among.filter((id) => !model.members.includes(id)),
  )
  model.members = [...model.members, host]
  model.removed = without(model.removed, host)
  const raises = model.members.length >= REPLICAS && model.factor < REPLICAS
  return [{ type: 'join', host }, ...(raises ? setFactor(model, REPLICAS) : [])]
}

function shrink(model: Model, random: Random, among = HOSTS): Step[] {
  const host = pick(
    random,
    model.members.filter((id) => among.includes(id)),
  )
  const size = model.members.length - 1
  const lowered = model.factor > size ? setFactor(model, size) : []
  const isDead = toleratesLoss(model) && random.below(3) === 0
  model.members = without(model.members, host)
  model.removed = [...model.removed, host]
  return [...lowered, { type: 'remove', host, isDead }]
}

function incident(model: Model, random: Random): Step[] {
  const { members, removed, factor } = model
  const host = pick(random, members)
  const hosts = members.filter((id) => id === host || random.below(3) === 0)
  const mistake = pick(random, MISTAKES)
  const possible: Step[] = [
    { type: 'restart', hosts, downMs: random.below(1_500) },
    { type: 'misconfigure', host, mistake, isWiped: false },
    { type: 'leave-undrained', host },
    { type: 'replicas', factor: 1 + random.below(members.length) },
  ]
  if (members.length > factor) possible.push({ type: 'cancel-drain', host })
  if (removed.length > 0) possible.push({ type: 'start-removed', host: pick(random, removed) })
  if (toleratesLoss(model)) {
    possible.push(
      { type: 'wipe', host },
      { type: 'wipe-beside-laggard', host, laggard: pick(random, without(members, host)) },
      { type: 'misconfigure', host, mistake, isWiped: true },
    )
  }
  const step = pick(random, possible)
  return step.type === 'replicas' ? setFactor(model, step.factor) : [step]
}

function setFactor(model: Model, factor: number): Step[] {
  model.factor = factor
  return [{ type: 'replicas', factor }]
}

/** Whether a majority of each shard keeps its data if one host loses its disk. */
function toleratesLoss({ members, factor }: Model): boolean {
  return Math.min(members.length, factor) >= 3
}

function without(hosts: readonly NodeId[], host: NodeId): NodeId[] {
  return hosts.filter((id) => id !== host)
}

function pick<T>(random: Random, items: readonly T[]): T {
  return items[random.below(items.length)] as T
}

/** The seeds to run: as many as the variable says, from `SOAK_SEED` on. */
export function seedsOf(variable: string, byDefault: number): number[] {
  const first = Number(process.env['SOAK_SEED'] ?? 1)
  const length = Number(process.env[variable] ?? byDefault)
  if (![first, length].every(Number.isSafeInteger))
    throw new TypeError(`SOAK_SEED and ${variable} must be integers`)
  return Array.from({ length }, (_, at) => first + at)
}
