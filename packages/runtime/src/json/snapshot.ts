// A JSON tree of any size as lines of about 64 KiB, since engines limit the length of a string. A line lists
// [depth, key, value] in document order; a large or deep container is listed empty, followed by its members.
import { ByteWriter, QuorateError, decodeUtf8, encodeUtf8 } from '@quorate/core'
import type { Capture } from './capture.ts'
import { Tree } from './tree.ts'
import { STATE_DEPTH_MAX, emptyLike, isContainer, withoutPrototypes } from './values.ts'
import type { Container } from './values.ts'

/** Roughly the most JSON that is processed in one step. */
export const LINE_SIZE = 65_536
const NEWLINE = 10
/** The end of an item, and the beginning of one of depth 1. A value can have the same characters. */
const BOUNDARY = '],[1,"'

export type Item = readonly [depth: number, key: string, value: unknown]

/** The items of each line. They share objects with the tree, and are valid until its next change. */
function* itemsOf(capture: Capture, root: object): Generator<readonly Item[]> {
  const items: Item[] = []
  let size = 0
  for (const [item, itemSize] of sizedItemsOf(capture, root)) {
    items.push(item)
    if ((size += itemSize) <= LINE_SIZE) continue
    yield items.splice(0)
    size = 0
  }
  yield items
}

/** Each item, and what it counts toward the size of its line. */
export function* sizedItemsOf(capture: Capture, root: object): Generator<readonly [Item, number]> {
  const opened = (parent: Container): [Container, Iterator<string | number, unknown>] => [
    parent,
    capture.keysOf(parent)[Symbol.iterator](),
  ]
  // The containers that are being listed, outermost first. A stored state can be too deep for recursion.
  const open = [opened(root as Container)]
  for (let innermost; (innermost = open.at(-1)) !== undefined;) {
    const [parent, keys] = innermost
    const { done, value: key } = keys.next()
    if (done === true) {
      open.pop()
      continue
    }
    const value = capture.member(parent, key)
    const valueSize = capture.sizeOf(value, LINE_SIZE, STATE_DEPTH_MAX)
    const isSplit = valueSize > LINE_SIZE && isContainer(value)
    const listed = isSplit ? emptyLike(value) : capture.restored(value)
    yield [[open.length - 1, `${key}`, listed], `${key}`.length + valueSize]
    if (isSplit) open.push(opened(value))
  }
}

/** The lines of an object whose members may belong to the captured tree. */
export function* encodeTree(capture: Capture, root: object): Generator<Uint8Array> {
  for (const items of itemsOf(capture, root)) yield encodeUtf8(`${JSON.stringify(items)}\n`)
}

/** Copies the members of `root` into `copy`, and yields after each line's worth. Strings are shared. */
export function* copyTree(capture: Capture, root: object, copy: Container): Generator<void> {
  const parents: unknown[] = [copy]
  for (const items of itemsOf(capture, root)) {
    for (const [depth, key, value] of items)
      parents[depth + 1] = (parents[depth] as Container)[key] = cloned(value)
    yield
  }
}

function cloned(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(cloned)
  if (!isContainer(value)) return value
  const copy = emptyLike(value)
  for (const key in value) copy[key] = cloned(value[key])
  return copy
}

/** Reads the lines of {@link encodeTree}, however storage has split them. */
export class ItemReader {
  readonly #line = new ByteWriter();

  /** The items of the lines that end in this chunk. */
  *read(chunk: Uint8Array): Generator<Item> {
    for (const line of this.#lines(chunk)) yield* JSON.parse(line) as Item[]
  }

  /**
   * Like {@link read}, and most items of depth 1 come with their JSON. A part of a line that begins where an item begins
   * can be parsed only if it also ends with that item, so a boundary that is guessed wrongly is noticed.
   */
  *readWithJson(chunk: Uint8Array): Generator<readonly [item: Item, json?: string]> {
    for (const line of this.#lines(chunk)) {
      let from = 1
      for (let end; (end = line.indexOf(BOUNDARY, from)) >= 0; from = end + 2) {
        const json = line.slice(from, end + 1)
        const item = itemOf(json)
        if (item === undefined) break
        yield [item, json]
      }
      for (const item of JSON.parse(line.charAt(0) + line.slice(from)) as Item[]) yield [item]
    }
  }

  *#lines(chunk: Uint8Array): Generator<string> {
    let from = 0
    for (let end; (end = chunk.indexOf(NEWLINE, from)) >= 0; from = end + 1) {
      this.#line.raw(chunk.subarray(from, end))
      yield decodeUtf8(this.#line.view())
      this.#line.reset()
    }
    this.#line.raw(chunk.subarray(from))
  }

  /** @throws QuorateError `MALFORMED` if a line has not ended */
  end(): void {
    if (this.#line.length === 0) return
    throw new QuorateError('MALFORMED', 'the snapshot is incomplete, or of another state machine')
  }
}

function itemOf(json: string): Item | undefined {
  try {
    return JSON.parse(json) as Item
  } catch {
    return undefined
  }
}

/** The tree that {@link encodeTree} has written. A container of the root that is listed again gets further members. */
export async function decodeTree(chunks: AsyncIterable<Uint8Array>): Promise<Tree> {
  const [tree, reader] = [new Tree(), new ItemReader()]
  const parents: unknown[] = [tree.root]
  for await (const chunk of chunks)
    for (const [depth, key, value] of reader.read(chunk))
      if (depth === 0 && isContainer(value) && key in tree.root) parents[1] = tree.root[key]
      else
        tree.put(parents[depth] as Container, key, (parents[depth + 1] = withoutPrototypes(value)))
  reader.end()
  return tree
}
