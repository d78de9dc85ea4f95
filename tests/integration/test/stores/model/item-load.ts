// Changes items and pages through random ranges of their indexes. The model checks each loop.
import { storeAdmin } from '@quorate/cluster'
import type { Random } from '@quorate/core'
import { assert } from 'vitest'
import { codeOf, pick } from './draws.ts'
import type { Count } from './draws.ts'
import { drawEdit, drawItem, drawSelection, itemKeys } from './item-draws.ts'
import { ItemModel, checkLoop, sortedKeys } from './item-model.ts'
import type { Entry, Query, Selection } from './item-model.ts'
import { REFUSED, applyEdit, blankItem, nameOf } from './item-store.ts'
import type { Edit, IndexId, Item } from './item-store.ts'
import { HOSTS, PATIENT, collect } from './model-hosts.ts'
import type { Clients, ModelHosts, Ranges } from './model-hosts.ts'

type Change = (item: Item | undefined) => Item | undefined

interface Page {
  readonly entries: Entry[]
  readonly cursor: string | undefined
}

function changeOf(edit: Edit, write: number): Change {
  if (edit[0] === 'refuse') return (item) => item
  return (item = blankItem()) => {
    applyEdit(item, edit, write)
    return edit[0] === 'delete' ? undefined : item
  }
}

export class ItemLoad {
  readonly model: ItemModel
  readonly #keys: readonly string[]
  readonly #hosts: ModelHosts
  readonly #client: Clients['items']
  readonly #random: Random
  readonly #count: Count
  /** A write with an unknown outcome may still arrive, so its keys stay here. */
  readonly #busy = new Set<string>()
  #writes = 0

  constructor(hosts: ModelHosts, client: Clients['items'], random: Random, count: Count) {
    // The scan that builds an index takes several steps only in a shard with over 256 records.
    this.#keys = itemKeys(random.below(8) === 0 ? 600 : 48)
    this.model = new ItemModel(this.#keys)
    this.#hosts = hosts
    this.#client = client
    this.#random = random
    this.#count = count
  }

  async fill(): Promise<void> {
    await Promise.all(this.#keys.map((key) => this.#put(key)))
  }

  async write(): Promise<void> {
    const random = this.#random
    const free = this.#keys.filter((key) => !this.#busy.has(key))
    if (free.length === 0) return
    const key = pick(random, free)
    const tag = /^\{.*\}/.exec(key)?.[0]
    const others = free.filter((other) => other !== key && tag && other.startsWith(tag))
    const draw = random.below(20)
    if (draw < 2) await this.#put(key)
    else if (draw < 3) await this.#delete(key)
    else if (draw < 9 && others.length > 0) await this.#editBoth(key, pick(random, others))
    else await this.#edit(key)
  }

  async read(index: IndexId): Promise<void> {
    const selection = drawSelection(this.#random, index)
    await this.#check(selection, this.#random.below(5) === 0 ? 'ifDone' : 'get')
  }

  /** Reads all of an index. Call this while no record changes, because the model lacks the stamps. */
  async readAll(index: IndexId): Promise<void> {
    if (index === 'byTag')
      return this.#check({ index, where: { tenant: 'a', 'tags[]': 'x' } }, 'get')
    const selection = { index, where: {} }
    if (index !== 'byStamp') return this.#check(selection, 'get')
    const stored = await collect(this.#client.each(PATIENT).get())
    const keys = (await this.#paged(selection, 'get')).map(([key]) => key)
    assert.deepEqual(keys, sortedKeys(selection, stored), 'the entries of migrated copies')
    this.#count(index)
  }

  #edit(key: string): Promise<void> {
    const [edit, write] = [drawEdit(this.#random), ++this.#writes]
    const call = () => this.#client.key(key, PATIENT).edit(edit, write)
    return this.#change(edit[0], { [key]: changeOf(edit, write) }, call)
  }

  #editBoth(key: string, other: string): Promise<void> {
    const [edit, otherEdit, write] = [
      drawEdit(this.#random),
      drawEdit(this.#random),
      ++this.#writes,
    ]
    const changes = {
      [key]: changeOf(edit, write),
      [other]: changeOf(edit[0] === 'refuse' ? edit : otherEdit, write),
    }
    const call = () => this.#client.key(key, PATIENT).editBoth(edit, write, other, otherEdit)
    return this.#change(edit[0] === 'refuse' ? 'refuse' : 'editBoth', changes, call)
  }

  /** The record has version 1 and lacks a default field, which its entries must have. */
  #put(key: string): Promise<void> {
    const item = drawItem(this.#random, ++this.#writes)
    const { status: _status, ...state } = item
    const options = { overwrite: true, ...PATIENT }
    const call = () => storeAdmin(this.#client).putRecord({ key, version: 1, state }, options)
    return this.#change('putRecord', { [key]: () => item }, call)
  }

  #delete(key: string): Promise<void> {
    const call = () => storeAdmin(this.#client).deleteRecord(key, PATIENT)
    return this.#change('deleteRecord', { [key]: () => undefined }, call)
  }

  async #change(
    kind: string,
    changes: Record<string, Change>,
    call: () => Promise<unknown>,
  ): Promise<void> {
    const ends = Object.entries(changes).map(([key, change]) => this.model.beginWrite(key, change))
    for (const key of Object.keys(changes)) this.#busy.add(key)
    try {
      await call()
      assert.notEqual(kind, 'refuse', 'a command that threw was acknowledged')
    } catch (error) {
      if (codeOf(error) === 'OUTCOME_UNKNOWN') return this.#count('unknown outcome')
      if (kind !== 'refuse' || (error as Error).message !== REFUSED) throw error
    }
    for (const end of ends) end()
    for (const key of Object.keys(changes)) this.#busy.delete(key)
    this.#count(kind)
  }

  async #check(selection: Selection, query: Query): Promise<void> {
    const [began, beganMs] = [this.model.now(), this.#hosts.sim.nowMs]
    let found: Entry[]
    try {
      found = await this.#paged(selection, query)
    } catch (error) {
      const isUndeclared = this.#hosts.wasUndeclared(selection.index, beganMs)
      if (codeOf(error) === 'NOT_SUPPORTED' && isUndeclared) return this.#count('undeclared index')
      throw new Error(`the loop over ${JSON.stringify(selection)} has failed`, { cause: error })
    }
    checkLoop(this.model.possibleSince(began), selection, query, found)
    if (found.length > 0) this.#count(selection.index)
  }

  /** Each page is a loop of its own, which resumes at the cursor of the previous page, often on another client. */
  async #paged(selection: Selection, query: Query): Promise<Entry[]> {
    const all: Entry[] = []
    let after: string | undefined
    for (let limit = pick(this.#random, [1, 3, 8, 100]); ; limit *= 2) {
      const { entries, cursor } = await this.#page(selection, query, { after, limit })
      assert.isAtMost(entries.length, limit, 'the length of a page')
      all.push(...entries)
      if (entries.length < limit) return all
      after = cursor
      this.#count('cursor')
      // A pause lets a cursor outlive a leader or a layout of the shards.
      if (this.#random.below(8) === 0) await this.#hosts.sleep(this.#random.below(1_000))
    }
  }

  async #page(selection: Selection, query: Query, position: object): Promise<Page> {
    const read = async (client: unknown, index: string): Promise<Page> => {
      const options = { ...selection, index, ...position, ...PATIENT }
      const loop = (client as Ranges<Item>).each(options)[query]!()
      return { entries: await collect(loop), cursor: loop.cursor }
    }
    const { index } = selection
    if (this.#random.below(2) === 0) return read(this.#client, index)
    const embedded = await this.#hosts
      .on(pick(this.#random, HOSTS), ({ items, release }) =>
        release.indexes.includes(index) ? read(items, nameOf(index)) : undefined,
      )
      .catch((error: unknown) => {
        if (codeOf(error) !== 'KILLED') throw error
      })
    return embedded ?? read(this.#client, index)
  }
}
