// A storage that keeps a host's logs in one schema of a PostgreSQL database.
import { QuorateError, type HostStorage } from '@quorate/core'
import { backendStorage, type LogBackend } from '@quorate/storage-adapter'
import { snapshotFiles } from '@quorate/storage-adapter/files'
import { Client, escapeIdentifier, type ClientConfig } from 'pg'

/** Where one host keeps its logs and snapshots. */
export interface PostgresStorageOptions {
  /** The options of `pg`, such as `{ connectionString }`. */
  readonly connection: ClientConfig
  /** A schema for this host alone. It is created if it is missing. */
  readonly schema: string
  /** The directory for this host's snapshots. */
  readonly snapshots: string
}

/** Creates a `storage` for `openStore` or `createHost`. It connects when the host starts. */
export function postgresStorage(options: PostgresStorageOptions): HostStorage {
  return backendStorage({
    log: postgresBackend(options),
    snapshots: snapshotFiles(options.snapshots),
  })
}

function postgresBackend({ connection, schema }: PostgresStorageOptions): LogBackend {
  // The lock ends with the session, so the backend uses one connection and never reconnects.
  const db = new Client({ keepAlive: true, keepAliveInitialDelayMillis: 30_000, ...connection })
  const range = 'FROM entries WHERE grp = $1 AND idx BETWEEN $2 AND $3'
  return {
    async open({ logger, reportFailure }) {
      db.on('error', (error) => {
        logger.error({ error }, 'lost the connection to PostgreSQL')
        reportFailure?.(error)
      })
      await db.connect()
      const lock = 'SELECT 1 WHERE pg_try_advisory_lock(hashtextextended($1::name::text, 0))'
      if ((await db.query(lock, [schema])).rowCount === 0)
        throw new QuorateError(
          'STORAGE_LOCKED',
          `another host is using the schema ${schema}. If a restart overlaps the old process, as with pm2 reload, see docs/operate/deployment.md#pm2-and-overlapping-restarts`,
        )
      // Even with IF NOT EXISTS, creating a schema needs the CREATE privilege on the database.
      const find = 'SELECT 1 FROM pg_namespace WHERE nspname = $1::name'
      if ((await db.query(find, [schema])).rowCount === 0)
        await db.query(`CREATE SCHEMA ${escapeIdentifier(schema)}`)
      // With these keepalives, the server releases the lock a minute after the host's machine has gone.
      await db.query(`
        SET tcp_keepalives_idle = 30;
        SET tcp_keepalives_interval = 10;
        SET tcp_keepalives_count = 3;
        SET synchronous_commit = on;
        SET search_path = ${escapeIdentifier(schema)};
        CREATE TABLE IF NOT EXISTS entries
          (grp text, idx bigint, entry bytea, PRIMARY KEY (grp, idx));
        CREATE TABLE IF NOT EXISTS states (key text PRIMARY KEY, state bytea)`)
    },
    async readStates() {
      const text = 'SELECT key, state FROM states'
      return (await db.query<[string, Uint8Array]>({ text, rowMode: 'array' })).rows
    },
    async read(group, first, last) {
      const select = `SELECT entry ${range} ORDER BY idx`
      const { rows } = await db.query<{ entry: Uint8Array }>(select, [group, first, last])
      return rows.map(({ entry }) => entry)
    },
    async transaction(write) {
      await db.query('BEGIN')
      try {
        await write()
      } catch (error) {
        await db.query('ROLLBACK')
        throw error
      }
      await db.query('COMMIT')
    },
    async append(group, first, entries) {
      const insert = `INSERT INTO entries SELECT $1, $2 + n - 1, entry
        FROM unnest($3::bytea[]) WITH ORDINALITY AS batch (entry, n)`
      await db.query(insert, [group, first, entries])
    },
    async truncate(group, first, last) {
      await db.query(`DELETE ${range}`, [group, first, last])
    },
    async writeState(key, state) {
      const upsert = 'INSERT INTO states VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET state = $2'
      if (state === undefined) await db.query('DELETE FROM states WHERE key = $1', [key])
      else await db.query(upsert, [key, state])
    },
    close: () => db.end(),
  }
}
