// `npm start`: the whole service on this machine, until ctrl-C.
import { startCluster } from './cluster.js'

const first = Number(process.env.PORT || 3001)
const ports = [0, 1, 2, 3, 4, 5].map((at) => first + at)
const { ppid } = process
const cluster = await startCluster(ports, './data').catch((error) => {
  console.error(`${error.message}\nOther ports, six from 4001 on: PORT=4001 npm start`)
  process.exit(1)
})
for (const [at, { child }] of cluster.hosts.entries())
  console.log(`http://127.0.0.1:${ports[at]}  process ${child.pid}: kill -9 ${child.pid}`)

/** @type {Promise<void> | undefined} */
let stopping
const stop = () => (stopping ??= cluster.stop())
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => void stop())
// npm starts this through a shell. A signal that npm gets ends that shell alone.
if (process.env.npm_lifecycle_event !== undefined)
  setInterval(() => process.ppid === ppid || void stop(), 200).unref()
