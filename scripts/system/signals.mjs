// Carries signals from a script to the processes that it has started.
import { spawn } from 'node:child_process'
import { once } from 'node:events'

/**
 * Runs a Node program on this terminal, and ends it with its children when this process exits or is signalled.
 * @param {readonly string[]} args
 * @param {import('node:child_process').SpawnOptions} options
 * @returns {Promise<number>} the exit code
 */
export async function runNode(args, options) {
  // Vitest leaves busy workers behind, so its whole process group is signalled. Windows has no such groups.
  const detached = process.platform !== 'win32'
  const child = spawn(process.execPath, args, { ...options, detached, stdio: 'inherit' })
  const stop = () => void (child.pid && process.kill(-child.pid, 'SIGTERM'))
  const events = detached ? ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'exit'] : []
  for (const event of events) process.on(event, stop)
  try {
    const [code] = await once(child, 'exit')
    return code ?? 1
  } finally {
    for (const event of events) process.off(event, stop)
  }
}
