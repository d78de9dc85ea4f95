// Carries SIGTERM from npm to a script, and from the script to its child. Ctrl-C needs no help, because a terminal
// signals every process of the job.
import { spawn } from 'node:child_process'
import { once } from 'node:events'

const POLL_MS = 100
const { ppid } = process

/**
 * Sends SIGTERM to this process when the shell in which npm started it has ended. npm passes a signal only to that
 * shell, and a script cannot replace the shell with `exec`, which cmd.exe lacks.
 */
export function endWithNpm() {
  if (process.env.npm_lifecycle_event === undefined) return
  const timer = setInterval(() => {
    if (process.ppid === ppid) return
    clearInterval(timer)
    process.kill(process.pid, 'SIGTERM')
  }, POLL_MS).unref()
}

/**
 * Runs a Node program on this terminal, and ends it when this process exits or receives SIGTERM.
 * @param {readonly string[]} args
 * @param {import('node:child_process').SpawnOptions} options
 * @returns {Promise<number>} the exit code
 */
export async function runNode(args, options) {
  const child = spawn(process.execPath, args, { ...options, stdio: 'inherit' })
  const stop = () => void child.kill()
  process.on('SIGTERM', stop).on('exit', stop)
  try {
    const [code] = await once(child, 'exit')
    return code ?? 1
  } finally {
    process.off('SIGTERM', stop).off('exit', stop)
  }
}
