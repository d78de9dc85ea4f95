// The rules of the chat in memory, and its page in Chromium against a real host.
import { spawnSync } from 'node:child_process'
import { testStore } from '@quorate/cluster/testing'
import { chromium } from 'playwright-core'
import { connectStore, defineStore } from 'quorate'
import { expect, it } from 'vitest'
import { CHROMIUM_TEST_FLAGS } from '../../scripts/system/chromium-flags.mjs'
import { lists, rooms } from '../chat/rooms.ts'
import { startSite } from '../chat/site.ts'

const executablePath = spawnSync('which', ['chromium'], { encoding: 'utf8' }).stdout.trim()
const lacksBrowser = executablePath === '' && process.env.QUORATE_REQUIRE_TOOLS !== '1'
const FORBIDDEN = { code: 'FORBIDDEN' }

it('only members read and post, and only the owner invites, mutes and kicks', async () => {
  const store = testStore(rooms, { tasks: { list() {} } })
  const [ada, bob] = [store.as('ada').key('lobby'), store.as('bob').key('lobby')]
  await ada.create()
  await expect(bob.create()).rejects.toMatchObject({ code: 'TAKEN' })
  await expect(bob.page(null)).rejects.toMatchObject(FORBIDDEN)
  await expect(store.as('constructor').key('lobby').page(null)).rejects.toMatchObject(FORBIDDEN)
  await ada.invite('bob')
  await expect(bob.invite('eve')).rejects.toMatchObject(FORBIDDEN)
  await expect(bob.mute('ada', 1)).rejects.toMatchObject(FORBIDDEN)
  await expect(bob.kick('ada')).rejects.toMatchObject(FORBIDDEN)
  await ada.mute('bob', 1_000)
  await expect(bob.post('hi')).rejects.toMatchObject({ code: 'MUTED' })
  await store.advance(1_000)
  expect(await bob.post('hi')).toBe(1)
  await ada.kick('bob')
  await expect(bob.post('hi')).rejects.toMatchObject(FORBIDDEN)
})

it('a list is private, and ignores an invitation that arrives after the kick', async () => {
  const store = testStore(lists)
  await store.key('bob').add('__proto__', 1)
  await store.key('bob').add('lobby', -1)
  await store.key('bob').add('lobby', 1)
  expect(await store.as('bob').key('bob').rooms()).toEqual(['__proto__'])
  await expect(store.as('eve').key('bob').rooms()).rejects.toMatchObject(FORBIDDEN)
})

it('the lists of version 1 keep their rooms', async () => {
  const stored = { lobby: { isMember: true, edit: 1 }, attic: { isMember: false, edit: 2 } }
  const old = testStore(
    defineStore({
      name: 'lists',
      perKey: {},
      commands: { fill: (list) => Object.assign(list, stored) },
    }),
  )
  await old.key('bob').fill()
  const store = await old.upgrade(lists)
  expect(await store.as('bob').key('bob').rooms()).toEqual(['lobby'])
  await store.key('bob').add('lobby', -1)
  await store.key('bob').add('attic', 1)
  expect(await store.as('bob').key('bob').rooms()).toEqual(['attic'])
})

// Needs Chromium.
it.skipIf(lacksBrowser)('the page signs in, follows a room and loses it at a kick', async () => {
  await using site = await startSite(0)
  expect(await (await fetch(`${site.origin}/app.js`)).text()).not.toMatch(/MUTED|ZodError/)
  const history = Array.from({ length: 60 }, (_, at) => ({ from: 'ada', text: `old ${at}`, at }))
  await site.host.use(rooms).key('lobby').load('ada', [], history)
  const signIn = (token: string) =>
    connectStore<typeof rooms>('rooms', site.host.endUsersAddress!, { token })
  await expect(signIn('not-a-jwt')).rejects.toMatchObject({ code: 'UNAUTHORIZED' })
  await using client = await signIn(await site.sign('ada'))
  const ada = client.key('lobby')

  await using browser = await chromium.launch({ executablePath, args: CHROMIUM_TEST_FLAGS })
  const page = await browser.newPage()
  page.setDefaultTimeout(60_000)
  const see = (text: string) => page.getByText(text, { exact: true }).waitFor()
  async function post(text: string): Promise<void> {
    await page.getByLabel('Message').fill(text)
    await page.keyboard.press('Enter')
  }
  await page.goto(`${site.origin}/?user=bob`)
  await see('You are in no room.')
  await ada.invite('bob')
  await post('<b>hello</b>')
  await see('bob: <b>hello</b>')
  await page.getByText('Older').click()
  await see('ada: old 0')
  await page.getByText('Latest').click()
  await ada.post('welcome')
  await see('ada: welcome')
  await ada.mute('bob', 3_600_000)
  await post('again')
  await see('muted')
  await ada.kick('bob')
  await see('You are in no room.')
})
