// One process of the service: its part of the store, and HTTP.
import { once } from 'node:events'
import { openStore } from 'quorate'
import { createService } from './service.js'

const { ID = 'a', PORT = '3001', DATA = './data', PEERS, SECRET } = process.env
const peers = PEERS && Object.fromEntries(PEERS.split(',').map((peer) => peer.split('=')))

const opening = openStore({
  id: ID,
  data: DATA,
  shards: 'auto',
  peers: peers || undefined,
  secret: SECRET,
})
const serving = serve()
serving.catch(fail)

/**
 * Ends the process, for its supervisor to start it again.
 * @param {Error} error
 */
function fail(error) {
  console.error(`host ${ID}: ${error.message}`)
  process.exit(1)
}

async function serve() {
  const { kv, failed } = await opening
  failed.then(fail, fail)
  const server = createService(kv).listen(Number(PORT))
  await once(server, 'listening')
  process.send?.('ready')
  return server
}

async function stop() {
  const server = await serving
  // Requests in flight get a second to finish.
  setTimeout(() => server.closeAllConnections(), 1000)
  await new Promise((resolve) => server.close(resolve))
  const store = await opening
  await store.close()
  process.exit()
}
// `disconnect`: the process that has started this one is gone. A terminal sends ctrl-C to both, and that one
// then stops its hosts in order.
const isChild = process.channel !== undefined
for (const reason of ['SIGTERM', 'disconnect']) process.once(reason, () => void stop())
process.on('SIGINT', () => void (isChild || stop()))
