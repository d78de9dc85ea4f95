// SQLite as a state machine: a command is a transaction, and a snapshot is the database file.
import { buffer } from 'node:stream/consumers'
import type { TypedStateMachine } from '@quorate/runtime'
import { jsonCodec, typedStateMachine } from '@quorate/runtime'
import initSqlJs from 'sql.js'
import type { SqlValue } from 'sql.js'

/** The name of a statement, and the values of its parameters. */
export type Call<Name> = readonly [name: Name, ...parameters: (string | number | null)[]]

/** The rows of the last statement, or the reason for a rollback. */
export type Outcome = { readonly rows: readonly SqlValue[][] } | { readonly error: string }

export type SqliteMachine<Name> = TypedStateMachine<
  readonly Call<Name>[],
  Outcome,
  Call<Name>,
  Outcome
>

/** Errors that every replica gets for the same command. Any other, such as lack of memory, stops this replica. */
const DETERMINISTIC =
  /constraint failed|cannot store|datatype mismatch|out of range|overflow|readonly/

/** All replicas must have the same schema and statements, and the statements must be deterministic. */
export async function sqliteMachine<Name extends string>(
  schema: string,
  statements: Readonly<Record<Name, string>>,
): Promise<SqliteMachine<Name> & Disposable> {
  const { Database } = await initSqlJs()
  let database = new Database().run(schema)

  function transact(calls: readonly Call<Name>[], isReadOnly: boolean): Outcome {
    const unknown = calls.find(([name]) => !Object.hasOwn(statements, name))
    if (unknown !== undefined) return { error: `unknown statement: ${unknown[0]}` }
    // Set each time: a snapshot reopens the connection, which would reset them on one replica only.
    database.run(`PRAGMA foreign_keys = true; PRAGMA query_only = ${isReadOnly}; BEGIN`)
    try {
      const results = calls.map(([name, ...parameters]) =>
        database.exec(statements[name], parameters),
      )
      database.run('COMMIT')
      return { rows: results.at(-1)?.[0]?.values ?? [] }
    } catch (error) {
      database.run('ROLLBACK')
      if (error instanceof Error && DETERMINISTIC.test(error.message))
        return { error: error.message }
      throw error
    }
  }

  const machine: SqliteMachine<Name> = typedStateMachine({
    command: jsonCodec<readonly Call<Name>[]>(),
    result: jsonCodec<Outcome>(),
    query: jsonCodec<Call<Name>>(),
    answer: jsonCodec<Outcome>(),
    apply: (calls) => transact(calls, false),
    ask: (call) => transact([call], true),
    snapshot: () => [database.export()],
    async restore(chunks) {
      const restored = new Database(new Uint8Array(await buffer(chunks)))
      database.close()
      database = restored
    },
  })
  return Object.assign(machine, { [Symbol.dispose]: () => database.close() })
}
