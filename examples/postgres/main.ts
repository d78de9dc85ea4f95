// A store keeps its log in PostgreSQL, and finds its keys again after the database has crashed.
import { join } from 'node:path'
import { openStore } from 'quorate'
import { postgresStorage } from './postgres-storage.ts'
import { startPostgres } from './server.ts'

await using server = await startPostgres()

for (const start of ['first start', 'after a crash of PostgreSQL']) {
  if (start !== 'first start') await server.crash()
  await using store = await openStore({
    data: join(server.directory, 'store'),
    shards: 'auto',
    storage: postgresStorage({
      connection: server.connection,
      schema: 'host_a',
      snapshots: join(server.directory, 'snapshots'),
    }),
  })
  console.log(`${start}: visits = ${await store.kv.increment('visits', 1)}`)
}
