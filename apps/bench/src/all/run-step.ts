// Runs one step in its own process group, so that the servers of a failed suite cannot disturb the next measurement.
import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** Runs a Node script with arguments in shell syntax, and returns whether it succeeded before `signal` aborted. */
export async function runStep(script: string, args: string, signal: AbortSignal): Promise<boolean> {
  const child = spawn('sh', ['-uc', `exec "$0" "$1" ${args}`, process.execPath, script], {
    stdio: ['ignore', 'inherit', 'inherit'],
    detached: true,
  })
  await once(child, 'spawn')
  try {
    await once(child, 'exit', { signal })
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    killGroup(child.pid!)
  }
  return child.exitCode === 0
}

function killGroup(leader: number): void {
  try {
    process.kill(-leader, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
