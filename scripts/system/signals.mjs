// Carries signals from npm to a script, and from the script to the processes that it has started.
import { spawn } from 'node:child_process'
import { once } from 'node:events'

const POLL_MS = 100
const { ppid } = process

/**
 * Sends SIGTERM to this process when the shell in which npm started it has ended. npm passes a signal only to that
 * shell, and a script cannot replace the shell with `exec`, which cmd.exe lacks.
 */
export function endWithNpm() {
  if (process.env['npm_lifecycle_event'] === undefined) return
  const timer = setInterval(() => {
    if (process.ppid === ppid) return
    clearInterval(timer)
    process.kill(process.pid, 'SIGTERM')
  }, POLL_MS).unref()
}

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
