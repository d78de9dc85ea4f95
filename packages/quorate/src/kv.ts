// The one type that applications name.
import type { KvValue, KvView } from '@quorate/kv'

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
 * @typeParam In - the values that writes accept
 * @typeParam Out - the values that reads return
 */
export interface Kv<
  In = KvValue,
  Out = [In, KvValue] extends [KvValue, In] ? Uint8Array : In,
> extends KvView<In, Out> {}
