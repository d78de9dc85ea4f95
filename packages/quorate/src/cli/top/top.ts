// top: hosts, shards and their load, again and again on a terminal, and once anywhere else.
import { setTimeout as pause } from 'node:timers/promises'
import type { Command } from 'commander'
import { isQuorateError } from '@quorate/core'
import type { KvClient } from '@quorate/kv'
import type { HostCredentials } from '../../membership/ask-host.ts'
import { printResult } from '../../output/report.ts'
import { untilInterrupted } from '../../process/until-stopped.ts'
import { frameOf } from './frame.ts'
import type { Sample } from './sample.ts'
import { takeSample } from './sample.ts'
import { Screen } from './screen.ts'
import type { ClientOptions } from '../options/options.ts'
import { credentialsOf, integer, withClient, withConnection } from '../options/options.ts'

interface TopOptions extends ClientOptions {
  readonly interval: number
}

export function addTop(program: Command): void {
  withClient(
    program
      .command('top')
      .description('show hosts, shards, requests and their latency, live on a terminal'),
  )
    .option('--interval <ms>', 'the refresh interval', integer(100, 3_600_000), 1_000)
    .action(async (options: TopOptions) => {
      const credentials = await credentialsOf(options)
      await withConnection(options, (client) => {
        const isLive = process.stdout.isTTY && options.json !== true
        return isLive ? live(client, credentials, options) : once(client, credentials, options)
      })
    })
}

async function once(
  client: KvClient,
  credentials: HostCredentials,
  options: TopOptions,
): Promise<void> {
  const call = { timeoutMs: options.timeout }
  const before = await takeSample(client, credentials, call)
  await pause(options.interval)
  const now = await takeSample(client, credentials, call)
  const lines = frameOf(before, now).map(({ text }) => text)
  printResult(options, { ...now.status, lines }, () => lines)
}

async function live(
  client: KvClient,
  credentials: HostCredentials,
  { interval, timeout }: TopOptions,
): Promise<void> {
  const interrupted = untilInterrupted()
  const ended = new AbortController()
  const signal = AbortSignal.any([interrupted.signal, ended.signal])
  let samples: readonly [before: Sample, now: Sample] | undefined
  let trouble: string | undefined
  let first = 0
  const draw = (): void => {
    if (samples === undefined) return
    const { columns, rows } = screen.room
    const lines = frameOf(...samples, { columns, rows: rows - 1, first })
    const text = (trouble ?? '').slice(0, columns)
    screen.show([{ text, mark: 'problem' }, ...lines])
  }
  const screen = new Screen(process.stdin, process.stdout, process.env, (key) => {
    if (key === 'end') return ended.abort()
    const last = (samples?.[1].status.shards.length ?? 1) - 1
    first = Math.max(0, Math.min(last, first + (key === 'down' ? 1 : -1)))
    draw()
  })
  process.stdout.on('resize', draw)
  try {
    let before = await takeSample(client, credentials, { timeoutMs: timeout, signal })
    // Nothing is known yet of what happens in a second.
    samples = [{ ...before, atMs: before.atMs - interval }, before]
    while (!signal.aborted) {
      draw()
      await pause(interval, undefined, { signal }).catch(() => {})
      try {
        const now = await takeSample(client, credentials, { timeoutMs: timeout, signal })
        samples = [before, now]
        before = now
        trouble = undefined
      } catch (error) {
        if (!isQuorateError(error)) throw error
        trouble = `cannot refresh the status: ${error.message}`
      }
    }
  } catch (error) {
    if (!signal.aborted) throw error
  } finally {
    process.stdout.off('resize', draw)
    screen.close()
    interrupted.forget()
  }
}
