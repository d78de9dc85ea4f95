// Draws the edits and ranges of a schedule. There are few values, so that ranges have results and bounds meet stored values.
import type { Random } from '@quorate/core'
import { pick } from './draws.ts'
import type { Bounds, Selection } from './item-model.ts'
import { INDEXES, blankItem } from './item-store.ts'
import type { Edit, IndexId, Item, Value } from './item-store.ts'

const VALUES: Readonly<Record<string, readonly Value[]>> = {
  tenant: ['a', 'a', 'a', 'a\u0001b', '', 'é'],
  status: ['open', 'open', 'opened', '😀', '\uffff'],
  score: [null, false, -1e300, -0.5, 0, 3, 3.5, 11, 2 ** 53, 'nine'],
  'tags[]': ['x', 'x', 'x y', 7],
  'owner.name': [null, 'ada', 'adam', 'ad\u0000', 'Ünal'],
  isDone: [true, false],
  tier: ['free', 'free', 'paid'],
  rank: [null, 89, 97, 100, 100.5],
}

/** Two thirds of the keys have a hash tag. UTF-8 and UTF-16 would give the others different orders. */
export function itemKeys(count: number): readonly string[] {
  const plain = ['', 'ké\u0001', '😀', '\uffff']
  return Array.from({ length: count }, (_, at) =>
    at % 3 === 0 ? `${plain[at % 4]}${at}` : `{g${at % 5}}/${at}`,
  )
}

export function drawEdit(random: Random): Edit {
  const valueOf = (field: string): Value => pick(random, VALUES[field]!)
  const field = pick(random, ['tenant', 'status', 'score', 'score', 'isDone'])
  if (random.below(5) < 2) return ['set', field, valueOf(field)]
  return pick<Edit>(random, [
    ['rename', valueOf('owner.name')],
    ['tag', valueOf('tags[]')],
    ['tag', valueOf('tags[]')],
    ['touch'],
    ['refuse'],
    pick<Edit>(random, [['untag'], ['unscore'], ['set', 'owner', null], ['delete']]),
  ])
}

export function drawItem(random: Random, write: number): Item {
  const valueOf = (field: string): Value => pick(random, VALUES[field]!)
  return {
    ...blankItem(),
    tenant: valueOf('tenant') as string,
    score: valueOf('score'),
    tags: [valueOf('tags[]'), valueOf('tags[]')],
    isDone: random.below(2) === 0,
    write,
  }
}

export function drawSelection(random: Random, index: IndexId): Selection {
  const fields: readonly string[] = INDEXES[index]
  // `where` must name an array field.
  const least = fields.indexOf('tags[]') + 1
  const count = Math.max(least, random.below(1 + random.below(fields.length + 1)))
  const equal = fields.slice(0, count).map((field) => [field, pick(random, VALUES[field]!)])
  const next = fields[count]
  const bounds = next === undefined ? undefined : drawBounds(random, VALUES[next]!)
  return {
    index,
    where: Object.fromEntries(equal) as Selection['where'],
    reverse: random.below(2) === 0,
    ...(bounds && { range: { [next!]: bounds } }),
    ...(random.below(3) === 0 && { prefix: pick(random, ['{g1}', '{g2}/2', '{g', '1']) }),
  }
}

function drawBounds(random: Random, values: readonly Value[]): Bounds | undefined {
  const bound = pick(random, values)
  if (typeof bound !== 'number' && typeof bound !== 'string') return undefined
  const sameType = values.filter((value) => typeof value === typeof bound)
  const [lower, upper] = [pick(random, ['gt', 'gte']), pick(random, ['lt', 'lte'])]
  return pick<Bounds | undefined>(random, [
    { [lower]: bound },
    { [upper]: bound },
    { [lower]: bound, [upper]: pick(random, sameType) },
    typeof bound === 'string' ? { prefix: bound.slice(0, 2) } : undefined,
    undefined,
  ])
}
