// The time and the commands of the page's stores, without a browser.
import { afterEach, expect, it, vi } from 'vitest'
import { createLab } from '../src/engine/lab.ts'
import { readScene, writeScene } from '../src/page/address.ts'
import { Session } from '../src/page/session.ts'

afterEach(() => void vi.unstubAllGlobals())

async function opened(text: string): Promise<Session> {
  const scene = readScene(`hosts=3&shards=1&clients=1&managed=false&${text}`)
  const session = new Session({ isLive: false, create: createLab }, scene, () => {})
  await session.open(scene, false)
  return session
}

it('keeps one script for two stores, also if only one of them can do a command', async () => {
  const session = await opened('compare=storage')
  await session.step(100)
  const refused = await session.command({ kind: 'fault', host: 'a', name: 'corrupt-disk' })
  expect(refused).toMatch(/^Not done in the second store: /)
  const [first, second] = session.shown.map(({ lab }) => lab.script)
  expect(second).toEqual(first)
})

it('does nothing to the second store that the address will not have', async () => {
  const session = await opened('storage=disk&compare=storage')
  await session.step(100)
  await session.command({ kind: 'fault', host: 'a', name: 'corrupt-disk' })
  expect(session.shown.map(({ lab }) => lab.script)).toEqual([[], []])
})

it('has one loop of frames after a pause that was shorter than a frame', async () => {
  const session = await opened('seed=1')
  const frames: (() => void)[] = []
  vi.stubGlobal('requestAnimationFrame', (run: () => void) => frames.push(run))
  for (const playing of [true, false, true]) session.setPlaying(playing)
  for (const run of frames.splice(0)) run()
  await session.step(1)
  expect(frames).toHaveLength(1)
})

it('writes an address that can be read, however late the scene is', () => {
  const scene = { ...readScene('seed=9&do=400000.kill.a'), atMs: 500_000 }
  expect(readScene(writeScene(scene))).toEqual({ ...scene, atMs: 300_000 })
})
