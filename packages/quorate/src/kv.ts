// The one type that applications name: that of every store and view, under the name that the manual uses (ADR 90).
import type { KvView } from '@quorate/kv'

/**
 * A key-value store: embedded, remote or on etcd, or a view of one. `Kv` has strings or bytes as values, and `Kv<User>` has
 * values of that type. In a view, keys and lock names are relative to the prefix.
 *
 * Only the library creates stores and views, so this type may gain methods. To put the API on another database, implement
 * `KvEngine` of `quorate/kv/engine`.
 *
 * @example
 * ```ts
 * async function greet(kv: Kv): Promise<string | undefined> {
 *   const greetings = kv.at('greetings/', textCodec())
 *   await greetings.put('en', 'hello')
 *   return (await greetings.get('en'))?.value
 * }
 * ```
 *
 * @typeParam Value - the values that reads return
 * @typeParam Input - the values that writes accept; by default the same, and strings in the place of bytes
 */
export interface Kv<
  Value = Uint8Array,
  Input = Value | (Value extends Uint8Array ? string : never),
> extends KvView<Input, Value> {}
