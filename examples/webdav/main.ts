// Serves the files of three hosts over WebDAV, until it is interrupted.
import { once } from 'node:events'
import { join } from 'node:path'
import type { Blobs } from '@quorate/blobs'
import { createBlobs } from '@quorate/blobs'
import { fsStorage } from '@quorate/storage-fs'
import type { Member } from '../support/cluster.ts'
import { startCluster } from '../support/cluster.ts'
import { webdavServer } from './server.ts'

const [data = '', port = '8080'] = process.argv.slice(2)
if (data === '' || !/^[1-9]\d*$/.test(port)) {
  console.error('Usage: npm run example -- webdav DIRECTORY [PORT]')
  process.exit(2)
}

function open({ host, kv }: Member): Promise<Blobs> {
  return createBlobs({ host, kv, directory: join(data, host.id, 'blocks') })
}

await using cluster = await startCluster({}, (id) => fsStorage(join(data, id, 'log')))
await using blobs = await open(cluster[0])
await using _second = await open(cluster[1])
await using _third = await open(cluster[2])

const server = webdavServer(blobs).listen(Number(port), '127.0.0.1')
await once(server, 'listening')
console.log(`WebDAV on http://127.0.0.1:${port}/`)
await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
server.close().closeAllConnections()
