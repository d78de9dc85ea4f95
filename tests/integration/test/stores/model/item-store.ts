// The releases of a store with indexes. Its commands take edits as data, so that the model can apply the same edits.
import { ApplicationError, defineStore } from '@quorate/cluster'
import type { KeyCommandContext } from '@quorate/cluster'

export type Value = string | number | boolean | null

export interface Item {
  tenant: string
  status: string
  score?: Value
  tags: Value[]
  owner: { name: Value } | null
  isDone: boolean
  /** Not indexed. Each write gives it a new value, so a result shows which write it has seen. */
  write: number
  /** A default field, which arrives with its index. */
  tier?: string
  /** Version 2 computes it from `score`. */
  rank?: number | null
  /** The migration draws it, so each migrated copy of a record has another value. */
  stamp?: number
}

/** The name of an index ends before the digit, so a release that replaces `byStatus1` with `byStatus2` changes an index. */
export const INDEXES = {
  byStatus1: ['tenant', 'status', 'score'],
  byStatus2: ['status', 'tenant'],
  byTag: ['tenant', 'tags[]', 'score'],
  byOwner: ['owner.name', 'isDone'],
  byTier: ['tier', 'score'],
  byRank: ['rank'],
  byStamp: ['stamp'],
} as const

export type IndexId = keyof typeof INDEXES

export interface Release {
  readonly version: 1 | 2
  readonly indexes: readonly IndexId[]
}

export type Edit =
  | readonly ['set', 'tenant' | 'status' | 'score' | 'isDone' | 'owner', Value]
  | readonly ['rename' | 'tag', Value]
  | readonly ['untag' | 'unscore' | 'touch' | 'delete' | 'refuse']

export const REFUSED = 'refused on purpose'

export function blankItem(): Item {
  return { tenant: 'a', status: 'open', score: 0, tags: [], owner: null, isDone: false, write: 0 }
}

export function rankOf({ score }: Item): number | null {
  return typeof score === 'number' ? 100 - score : null
}

export function nameOf(index: IndexId): string {
  return index.replace(/\d$/, '')
}

/** Deleting the record, or throwing after the change, is left to the caller. */
export function applyEdit(item: Item, edit: Edit, write: number): void {
  item.write = write
  if (edit[0] === 'set') Object.assign(item, { [edit[1]]: edit[2] })
  else if (edit[0] === 'rename' && item.owner !== null) item.owner.name = edit[1]
  else if (edit[0] === 'rename') item.owner = { name: edit[1] }
  else if (edit[0] === 'tag' && item.tags.push(edit[1]) > 3) item.tags.shift()
  else if (edit[0] === 'untag') item.tags.reverse().pop()
  else if (edit[0] === 'unscore') delete item.score
  else if (edit[0] === 'refuse') item.status = REFUSED
}

export function itemStore({ version, indexes }: Release, drawStamp: () => number, name = nameOf) {
  const perKey: Item = {
    ...blankItem(),
    ...(indexes.includes('byTier') && { tier: 'free' }),
    ...(version === 2 && { rank: 100, stamp: 0 }),
  }
  const migrate = (item: Item): void =>
    void Object.assign(item, { rank: rankOf(item), stamp: drawStamp() })
  function run(
    context: Pick<KeyCommandContext, 'delete'>,
    item: Item,
    edit: Edit,
    write: number,
  ): void {
    applyEdit(item, edit, write)
    if (version === 2) item.rank = rankOf(item)
    if (edit[0] === 'delete') context.delete()
    if (edit[0] === 'refuse') throw new ApplicationError(REFUSED)
  }
  return defineStore({
    name: 'items',
    shards: 2,
    version,
    migrations: version === 1 ? {} : { 2: migrate },
    snapshots: { everyEntries: 40, keepEntries: 5 },
    perKey,
    // The ranges are random, so the compiler cannot check them.
    indexes: Object.fromEntries(indexes.map((index) => [name(index), INDEXES[index]])) as never,
    commands: {
      edit(item, edit: Edit, write: number): void {
        run(this, item, edit, write)
      },
      editBoth(item, edit: Edit, write: number, other: string, otherEdit: Edit): void {
        try {
          this.call(other).edit(otherEdit, write)
        } catch (error) {
          if ((error as Error).message !== REFUSED) throw error
        }
        run(this, item, edit, write)
      },
    },
    queries: {
      get: (item) => item,
      ifDone: (item) => (item.isDone ? item : undefined),
    },
  })
}
