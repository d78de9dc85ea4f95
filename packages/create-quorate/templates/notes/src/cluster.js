// Three hosts on this machine, a process each. One that ends is started again, and knows what it knew.
import { fork } from 'node:child_process'
import { once } from 'node:events'

const ids = ['a', 'b', 'c']

/**
 * @param {readonly number[]} ports three for HTTP, then three for what the hosts say to each other
 * @param {string} data the directory for their data
 */
export async function startCluster(ports, data) {
  const PEERS = ids.map((id, at) => `${id}=ws://127.0.0.1:${ports[at + ids.length]}`).join(',')
  /** @type {{ child: import('node:child_process').ChildProcess, ready: Promise<unknown> }[]} */
  const hosts = []
  let stopping = false

  /** @param {number} at */
  function start(at) {
    const env = { ...process.env, ID: ids[at], PORT: String(ports[at]), PEERS, DATA: data }
    const child = fork(new URL('./host.js', import.meta.url), { env })
    const ready = new Promise((resolve, reject) => {
      child.once('message', resolve)
      child.once('exit', (code) => {
        reject(new Error(`host ${ids[at]} did not start: it ended with code ${code}`))
      })
    })
    hosts[at] = { child, ready }
    return ready.then(() => {
      child.once('exit', () => restart(at))
    })
  }

  /** @param {number} at */
  function restart(at) {
    if (stopping) return
    // What keeps a host from starting may pass: a port that is in use, say.
    start(at).catch(() => setTimeout(restart, 1_000, at))
  }

  /** Stops one host after the other, so that each can hand on what it leads. */
  async function stop() {
    stopping = true
    for (const { child } of hosts) {
      if (child.exitCode !== null || child.signalCode !== null) continue
      const ended = once(child, 'exit')
      child.kill('SIGTERM')
      await ended
    }
  }

  try {
    await Promise.all(ids.map((_, at) => start(at)))
  } catch (error) {
    await stop()
    throw error
  }
  return { hosts, stop }
}
