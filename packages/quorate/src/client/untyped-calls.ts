// Calls a custom store by the names of its functions, for HTTP and the CLI.
import type { StoreCallOptions } from '@quorate/cluster'
import { markedForm, protocolOf } from '@quorate/cluster/internal'
import type { ShardCalls, StoreDescription } from '@quorate/cluster/internal'
import { QuorateError } from '@quorate/core'
import { exactJson } from '@quorate/core/internal'
import type { CallOptions, Key, ShardId } from '@quorate/core'

const ARGUMENTS_MAX = 256

/** A call whose function and shards are known only at run time. */
export interface NamedCall {
  readonly name: string
  readonly args: readonly unknown[]
  readonly shard: ShardId | 'all'
  readonly key: string | undefined
}

/** The one given selector. A store with a single shard needs none. */
export function selectShard(
  { name, shards }: StoreDescription,
  selectors: Readonly<Record<string, NamedCall['shard'] | undefined>>,
): NamedCall['shard'] {
  const given = Object.values(selectors).filter((shard) => shard !== undefined)
  if (given.length === 1 || (given.length === 0 && shards === 1)) return given[0] ?? 0
  throw invalid(
    `select the shards of "${name}" with exactly one of ${Object.keys(selectors).join(', ')}`,
  )
}

/**
 * The key that a call carries. A store with `perKey` needs one.
 *
 * @param selector - names the way to give a key
 */
export function selectKey(
  { name, perKey }: StoreDescription,
  selector: string,
  key: Key | undefined,
): string | undefined {
  if (perKey === true && key === undefined)
    throw invalid(`store "${name}" has a state per key, so a call must have ${selector}`)
  return protocolOf({ program: { form: markedForm({ perKey }) } }).callKey(key)
}

/**
 * Checks a call before it is made. After that, an error that is not a `QuorateError` is the function's own.
 *
 * @param readOnly - names the way of calling, if it allows only queries
 */
export function checkCall(
  store: StoreDescription,
  { name, args, shard }: NamedCall,
  readOnly: string | undefined,
): void {
  const names = [...store.commands, ...store.queries]
  if (!names.includes(name))
    throw invalid(
      `store "${store.name}" has no function ${JSON.stringify(name.slice(0, 64))}, only ${names.join(', ')}; internal commands and queries cannot be called remotely`,
    )
  if (store.commands.includes(name) && (readOnly !== undefined || shard === 'all'))
    throw invalid(
      `"${name}" is a command, but ${readOnly ?? 'a call on all shards'} takes only queries`,
    )
  if (args.length > ARGUMENTS_MAX)
    throw invalid(`a call must have at most ${ARGUMENTS_MAX} arguments`)
  try {
    exactJson(args, 'arguments')
  } catch (error) {
    throw invalid((error as Error).message)
  }
}

/** Makes a checked call. */
export async function callNamed(
  client: ShardCalls,
  { name, args, shard, key }: NamedCall,
  options: StoreCallOptions,
): Promise<unknown> {
  return (shard === 'all' ? client.all(options) : client.at(shard, key, options))[name]?.(...args)
}

/** Subscribes to a checked query. */
export function watchNamed(
  client: ShardCalls,
  { name, args, shard, key }: NamedCall,
  options: CallOptions,
): AsyncIterable<unknown> {
  const queries = shard === 'all' ? client.watch.all(options) : client.watchAt(shard, key, options)
  return queries[name]?.(...args) as AsyncIterable<unknown>
}

function invalid(message: string): QuorateError {
  return new QuorateError('INVALID_ARGUMENT', message)
}
