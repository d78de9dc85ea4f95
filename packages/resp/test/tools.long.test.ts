// The programs that come with Redis.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'
import { hasTool } from './support/redis.ts'
import { openServer } from './support/store.ts'

const run = promisify(execFile)

describe.skipIf(!hasTool('redis-cli'))('redis-cli', () => {
  it('works as with Redis', async () => {
    await using store = await openServer({ password: 'secret' })
    const cli = async (...words: string[]): Promise<string> => {
      const options = ['-p', String(store.port), '-a', 'secret', '--no-auth-warning']
      return (await run('redis-cli', [...options, ...words])).stdout.trimEnd()
    }
    expect(await cli('SET', 'greeting', 'hello there', 'EX', '100')).toBe('OK')
    expect(await cli('-3', 'GET', 'greeting')).toBe('hello there')
    expect(await cli('-c', 'INCRBY', 'n', '5')).toBe('5')
    expect((await cli('--scan')).split('\n').toSorted()).toEqual(['greeting', 'n'])
    expect(await cli('LPUSH', 'list', 'x')).toMatch(/^ERR unknown command 'LPUSH'/)
  })
})

describe.skipIf(!hasTool('redis-benchmark'))('redis-benchmark', () => {
  it('runs its GET and SET', async () => {
    await using store = await openServer()
    const options = ['-p', String(store.port), '-t', 'set,get', '-r', '100', '--csv']
    const { stdout } = await run('redis-benchmark', [
      ...options,
      '-n',
      '2000',
      '-c',
      '10',
      '-P',
      '8',
    ])
    expect(stdout).toMatch(/"SET","\d/)
    expect(stdout).toMatch(/"GET","\d/)
    expect(
      (await store.kv.status()).shards.reduce((sum, { keys }) => sum + keys, 0),
    ).toBeGreaterThan(50)
  })
})
