// State machines over values instead of bytes: codecs convert the input and output of the
// replicated program, and the same description gives callers a typed view of a replica.
import type {
  CallOptions,
  Codec,
  Command,
  LogIndex,
  MaybePromise,
  ProposeOptions,
  ReadMode,
  Replica,
  StateMachine,
} from '@quorate/core'
import { decode, encode, encodeUtf8, decodeUtf8, QuorateError } from '@quorate/core'
import { isPromise } from '../time/waiting.ts'

/** Stands for `undefined`. It is valid JSON that `JSON.stringify` never produces. */
const UNDEFINED_JSON = 'null '

/** The codecs and functions of a {@link typedStateMachine}. */
export interface TypedStateMachineOptions<Command, Result, Query, Answer> {
  /** Codec for commands. */
  readonly command: Codec<Command>
  /** Codec for command results. */
  readonly result: Codec<Result>
  /** Codec for queries. */
  readonly query: Codec<Query>
  /** Codec for query results. */
  readonly answer: Codec<Answer>
  /**
   * Index of the last entry that the state contains; see {@link StateMachine.appliedIndex}.
   *
   * {@link typedStateMachine} reads the index once, even from a getter. Create a new state machine
   * for each `createReplica`, or a reopened replica applies commands twice.
   */
  readonly appliedIndex?: LogIndex | undefined
  /**
   * Applies one committed command.
   *
   * Must be deterministic and must not throw. Report an invalid command in the result.
   *
   * @param index Log index of the command.
   */
  apply(command: Command, index: LogIndex): MaybePromise<Result>
  /** Runs a query. Must not change the state. */
  ask(query: Query): MaybePromise<Answer>
  /** Serializes the state; see {@link StateMachine.snapshot}. */
  snapshot(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  /** Replaces the state with a snapshot; see {@link StateMachine.restore}. */
  restore(chunks: AsyncIterable<Uint8Array>): Promise<void>
}

/** A view of a replica that takes and returns typed values instead of bytes. */
export interface TypedReplica<Command, Result, Query, Answer> {
  /** The underlying replica, for membership changes, snapshots and events. */
  readonly replica: Replica
  /** Replicates a command and resolves with its result; see {@link Replica.propose}. */
  propose(command: Command, options?: ProposeOptions): Promise<Result>
  /**
   * Runs a query and resolves with its result; see {@link Replica.query}.
   *
   * @param options `mode` selects the consistency of the read.
   */
  query(
    query: Query,
    options?: CallOptions & { readonly mode?: ReadMode | undefined },
  ): Promise<Answer>
}

/** A {@link StateMachine} that was made from typed functions. */
export interface TypedStateMachine<Command, Result, Query, Answer> extends StateMachine {
  /** Returns a typed view of any replica that runs this kind of state machine. */
  on(replica: Replica): TypedReplica<Command, Result, Query, Answer>
}

/**
 * Creates a state machine from typed functions and their codecs.
 *
 * A command that cannot be decoded stops the replica with `STATE_MACHINE_FAILED`, because skipping
 * the command could make replicas diverge. A changed codec must therefore still read the commands
 * in the log. A query that cannot be decoded rejects with `MALFORMED`.
 *
 * @example
 * ```ts
 * import { text } from 'node:stream/consumers'
 * import { raft } from '@quorate/raft'
 * import { jsonCodec, typedStateMachine, type Host } from '@quorate/runtime'
 *
 * declare const host: Host
 *
 * let count = 0
 * const stateMachine = typedStateMachine({
 *   command: jsonCodec<number>(),
 *   result: jsonCodec<number>(),
 *   query: jsonCodec<'count'>(),
 *   answer: jsonCodec<number>(),
 *   apply: (amount) => (count += amount),
 *   ask: () => count,
 *   snapshot: () => [new TextEncoder().encode(String(count))],
 *   async restore(chunks) {
 *     count = Number(await text(chunks))
 *   },
 * })
 * const replica = await host.createReplica({
 *   group: 'counter',
 *   consensus: raft(),
 *   stateMachine,
 *   members: { voters: [host.id] },
 * })
 * const counter = stateMachine.on(replica) // typed propose() and query()
 * ```
 */
export function typedStateMachine<Command, Result, Query, Answer>(
  options: TypedStateMachineOptions<Command, Result, Query, Answer>,
): TypedStateMachine<Command, Result, Query, Answer> {
  const { command, result, query, answer } = options
  return {
    appliedIndex: options.appliedIndex,
    apply: (commands) => applyAll(options, commands),
    query: (question) =>
      after(options.ask(decode(query, question)), (found) => encode(answer, found)),
    snapshot: () => options.snapshot(),
    restore: (chunks) => options.restore(chunks),
    on: (replica) => ({
      replica,
      propose: async (value, how) =>
        decode(result, await replica.propose(encode(command, value), how)),
      query: async (value, how) => decode(answer, await replica.query(encode(query, value), how)),
    }),
  }
}

/**
 * Creates a codec for JSON values and `undefined`, for use with {@link typedStateMachine}.
 *
 * The encoding is not compact. Avoid it for values whose JSON could differ between releases, for
 * example in key order. Decoding invalid JSON throws `MALFORMED`.
 *
 * The JSON has a length prefix, so `kv.at()` refuses this codec. Use `jsonCodec` of `@quorate/kv`
 * there.
 *
 * @example
 * ```ts
 * import { decode, encode } from '@quorate/core'
 * import { jsonCodec } from '@quorate/runtime'
 *
 * const codec = jsonCodec<{ amount: number }>()
 * console.log(decode(codec, encode(codec, { amount: 2 }))) // → { amount: 2 }
 * ```
 */
export function jsonCodec<T>(): Codec<T> {
  const codec: Codec<T> = {
    write: (writer, value) =>
      writer.bytes(encodeUtf8(value === undefined ? UNDEFINED_JSON : JSON.stringify(value))),
    read(reader) {
      const text = decodeUtf8(reader.bytes())
      try {
        return (text === UNDEFINED_JSON ? undefined : JSON.parse(text)) as T
      } catch (cause) {
        throw new QuorateError('MALFORMED', 'not JSON', { cause })
      }
    },
  }
  return Object.defineProperty(codec, Symbol.for('quorate.lengthPrefixedJson'), { value: true })
}

function applyAll<C, R>(
  machine: Pick<TypedStateMachineOptions<C, R, unknown, unknown>, 'command' | 'result' | 'apply'>,
  commands: readonly Command[],
): MaybePromise<readonly Uint8Array[]> {
  const results: Uint8Array[] = []
  const step = (from: number): MaybePromise<readonly Uint8Array[]> => {
    for (let at = from; at < commands.length; at++) {
      const { index, payload } = commands[at] as Command
      const given = machine.apply(decode(machine.command, payload), index)
      if (isPromise(given)) {
        return given.then((value) => {
          results.push(encode(machine.result, value))
          return step(at + 1)
        })
      }
      results.push(encode(machine.result, given))
    }
    return results
  }
  return step(0)
}

function after<T, R>(value: MaybePromise<T>, then: (value: T) => R): MaybePromise<R> {
  return isPromise(value) ? value.then(then) : then(value)
}
