// Follows the custom store tutorial: saves its files, types its commands, and compares their output.
import { exec, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from '@quorate/test-support/system/free-port'
import { expect, it, onTestFinished } from 'vitest'

const ROOT = join(import.meta.dirname, '../../../..')
const PATIENT = { timeout: 120_000, interval: 1_000 }
/** The hosts join sooner with more moves at once, and with one shard of the unused key-value store. */
const HOST_ENV = { PATH: process.env['PATH'], QUORATE_MOVES: '16', QUORATE_SHARDS: '1' }

/** The sections of the tutorial, with free ports in place of its own. */
async function readSteps(): Promise<string[]> {
  let text = await readFile(join(ROOT, 'docs/custom-stores/tutorial.md'), 'utf8')
  const documented = [...new Set(text.match(/\b7[45]0\d\b/g))]
  const ports = await freePorts(documented.length)
  text = text.replaceAll(/\b7[45]0\d\b/g, (port) => String(ports[documented.indexOf(port)]))
  return text
    .replaceAll('npx --no quorate', 'node node_modules/quorate/bin/quorate.mjs')
    .split(/^## /m)
}

/** A directory in which the built package is installed, and the terminals that work in it. */
async function createProject() {
  const cwd = await mkdtemp(join(tmpdir(), 'quorate-tutorial-'))
  await mkdir(join(cwd, 'node_modules'))
  await symlink(join(ROOT, 'packages/quorate'), join(cwd, 'node_modules/quorate'))
  const env: NodeJS.ProcessEnv = { PATH: process.env['PATH'] }
  const hosts: { kill(): Promise<unknown> }[] = []
  onTestFinished(async () => {
    await Promise.all(hosts.map((host) => host.kill()))
    await rm(cwd, { recursive: true })
  })

  async function startHost(command: string): Promise<void> {
    const child = spawn('sh', ['-c', `exec ${command}`], { cwd, env: HOST_ENV })
    const closed = once(child, 'close')
    hosts.push({
      kill() {
        child.kill('SIGKILL')
        return closed
      },
    })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
    await expect.poll(() => child.exitCode !== null || /accepts/.test(output), PATIENT).toBe(true)
    expect(output).toContain('accepts clients')
  }

  const run = (command: string): Promise<string> =>
    new Promise((resolve) => {
      exec(command, { cwd, env }, (_, stdout, stderr) => resolve(stdout + stderr))
    })

  async function replay(transcript: string): Promise<void> {
    for (const [, command = '', output] of transcript.matchAll(/^\$ (.*)\n([^$]*)/gm)) {
      const [, name, value] = /^export (\w+)=(.*)/.exec(command) ?? []
      if (name !== undefined) env[name] = value
      else if (command.includes(' status '))
        await expect.poll(() => run(command), PATIENT).toBe(output)
      else expect({ command, output: await run(command) }).toEqual({ command, output })
    }
  }
  return { cwd, hosts, startHost, replay }
}

// The tutorial needs a POSIX shell.
it.skipIf(process.platform === 'win32')(
  'the tutorial prints what it shows',
  async () => {
    const { cwd, hosts, startHost, replay } = await createProject()
    // The introduction and the installation are skipped.
    for (const step of (await readSteps()).slice(2)) {
      if (step.includes('stop host `a` with Ctrl-C')) await hosts[0]!.kill()
      if (step.includes('or kill its process')) await hosts[1]!.kill()
      const [, file = ''] = /Save this file as `(.+?)`/.exec(step) ?? []
      for (const [, language, code = ''] of step.matchAll(/^```(\w+)\n(.*?)^```/gms)) {
        if (language === 'js') await writeFile(join(cwd, file), code)
        else if (language === 'sh') await startHost(code)
        else await replay(code)
      }
    }
    expect(hosts, 'three hosts start, and one restarts twice').toHaveLength(5)
  },
  300_000,
)
