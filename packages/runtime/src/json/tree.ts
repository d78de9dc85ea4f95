// The applied state of a replica. Every change passes through here, which keeps its size, key index and captures right.
import { Capture } from './capture.ts'
import type { Change, Move } from './changes.ts'
import { KeyIndex } from './key-index.ts'
import { emptyLike, footprint, withoutPrototypes } from './values.ts'
import type { Container } from './values.ts'

export class Tree {
  readonly root: Container = emptyLike({})
  /** An estimate of its heap. */
  bytes = 0
  readonly index: KeyIndex = new KeyIndex()
  /** Weak, because an iterator that is never started cannot release its capture. */
  #captures: WeakRef<Capture>[] = []

  apply(change: Change): void {
    let target = this.root
    for (const key of change[1]) {
      target = target[key] as Container
      for (const capture of this.#captures) capture.deref()?.touch(target)
    }
    if (change[0] === 'arrange') this.#arrange(target, change[2], change[3])
    else this.put(target, change[2], withoutPrototypes(change[3]))
  }

  /** Sets a member, or deletes it if `value` is `undefined`. Use `apply` once the tree may have captures. */
  put(target: Container, key: string | number, value: unknown): void {
    const before = this.#exchange(target, key, value)
    this.bytes += footprint(target, key, value) - footprint(target, key, before)
    if (Array.isArray(target)) return
    if (value === undefined) {
      delete target[key]
      this.index.deleted(target, `${key}`)
    } else if (before === undefined) this.index.added(target, `${key}`)
  }

  /** Reads the members of the root as they are now, however late the result is iterated. */
  captured<T>(read: (capture: Capture) => Iterable<T>): Generator<T> {
    const capture = new Capture(this.index)
    this.#captures.push(new WeakRef(capture))
    return this.#releasing(capture, read(capture))
  }

  *#releasing<T>(capture: Capture, items: Iterable<T>): Generator<T> {
    try {
      yield* items
    } finally {
      this.#captures = this.#captures.filter((each) => (each.deref() ?? capture) !== capture)
    }
  }

  #arrange(target: Container, length: number, moves: readonly Move[]): void {
    const array = target as unknown as unknown[]
    const moved: unknown[] = []
    for (const [, from, count] of moves)
      for (let at = from; at < from + count; at++) moved.push(this.#exchange(target, at, undefined))
    let next = 0
    for (const [to, , count] of moves)
      for (let at = to; at < to + count; at++)
        this.bytes -= footprint(target, at, this.#exchange(target, at, moved[next++]))
    for (let at = length; at < array.length; at++) this.put(target, at, undefined)
    array.length = Math.min(array.length, length)
  }

  #exchange(target: Container, key: string | number, value: unknown): unknown {
    for (const capture of this.#captures) capture.deref()?.save(target, key)
    const before = target[key]
    target[key] = value
    return before
  }
}
