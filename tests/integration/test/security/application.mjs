// An application that embeds a host, with the options of `openStore` as JSON. It logs and handles signals as `serve` does.
import { openStore } from 'quorate'
import { votes } from './votes.mjs'

/** @type {(fields: object, message: string) => void} */
const log = (fields, message) => console.error(JSON.stringify({ ...fields, message }))
const logger = { debug() {}, info: log, warn: log, error: log }
const options = JSON.parse(process.argv[2] ?? '')
const store = await openStore({ ...options, stores: [votes], host: { ...options.host, logger } })
process.on('SIGHUP', () => void store.reload().catch(console.error))
process.once('SIGTERM', () => void store.close())
const { host, clientAddress, httpAddress: dashboard } = store
console.log(JSON.stringify({ id: host.id, clientAddress, dashboard, pid: process.pid }))
