// Measures the built lab in headless Chromium: the weight of each page, the time to its first scene, and the
// frame rate of the largest store.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { cpus, loadavg, tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { gzipSync } from 'node:zlib'
import { chromium } from 'playwright-core'
import { CHROMIUM_FLAGS } from '../../scripts/system/chromium-flags.mjs'
import { main } from '../../scripts/setup.mjs'

const usage = `usage: node apps/lab/measure.mjs [--chromium /usr/bin/chromium] [--runs 5]

Builds the lab, serves it compressed on loopback, and prints the median and range of some runs, each with an empty cache.`

/** @type {Record<string, string>} */
const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css' }
/** Each page, and what is in it once its scene is drawn. */
const PAGES = {
  'index.html': '.host.up',
  'scene.html': '.host.up',
  'raft.html': '.scene .host',
}
const LARGE = 'index.html#hosts=5&shards=64&at=3000&do=0.network.slow'
const FRAMES_MS = 5_000

/** @param {string} folder */
async function serve(folder) {
  const files = new Map(
    readdirSync(folder).map((name) => [`/${name}`, gzipSync(readFileSync(join(folder, name)))]),
  )
  const sent = { bytes: 0 }
  const server = createServer(({ url = '' }, response) => {
    const body = files.get(url)
    if (body === undefined) return void response.writeHead(404).end()
    sent.bytes += body.length
    response.writeHead(200, { 'content-type': TYPES[extname(url)], 'content-encoding': 'gzip' })
    response.end(body)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = /** @type {import('node:net').AddressInfo} */ (server.address())
  return { server, sent, origin: `http://127.0.0.1:${port}/` }
}

/**
 * In the page: the time of the first frame that has an element.
 * @param {string} selector
 */
function watchFor(selector) {
  const look = () => {
    if (document.querySelector(selector) === null) requestAnimationFrame(look)
    else document.documentElement.dataset['drawn'] = String(performance.now())
  }
  requestAnimationFrame(look)
}

/**
 * In the page: frames in a second, and simulated time in one unit of real time.
 * @param {number} forMs
 */
async function countFrames(forMs) {
  const simulated = () => Number(document.querySelector('output')?.dataset['now'])
  const [begunAt, fromMs] = [performance.now(), simulated()]
  let frames = 0
  for (; performance.now() < begunAt + forMs; frames++) await new Promise(requestAnimationFrame)
  const tookMs = performance.now() - begunAt
  return { perSecond: (frames * 1_000) / tookMs, speed: (simulated() - fromMs) / tookMs }
}

/** @param {number[]} values */
function summary(values, digits = 0) {
  const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(digits))
  return `${sorted[sorted.length >> 1]} (${sorted[0]} to ${sorted.at(-1)})`
}

/**
 * @param {import('playwright-core').Browser} browser
 * @param {Awaited<ReturnType<typeof serve>>} site
 * @param {number} runs
 */
async function measure(browser, { origin, sent }, runs) {
  const newPage = () => browser.newPage({ viewport: { width: 1366, height: 800 } })
  for (const [name, selector] of Object.entries(PAGES)) {
    const times = []
    for (let run = 0; run < runs; run++) {
      const page = await newPage()
      sent.bytes = 0
      await page.addInitScript(watchFor, selector)
      await page.goto(origin + name)
      times.push(Number(await page.locator('[data-drawn]').getAttribute('data-drawn')))
      await page.close()
    }
    console.log(`${name}: ${Math.round(sent.bytes / 1_000)} kB, scene after ${summary(times)} ms`)
  }
  const [rates, speeds] = /** @type {[number[], number[]]} */ ([[], []])
  for (let run = 0; run < runs; run++) {
    const page = await newPage()
    await page.goto(origin + LARGE)
    await page.getByRole('button', { name: 'Play', exact: true }).click()
    const { perSecond, speed } = await page.evaluate(countFrames, FRAMES_MS)
    rates.push(perSecond)
    speeds.push(speed)
    await page.close()
  }
  console.log(`5 hosts, 64 shards: ${summary(rates)} frames/s, ${summary(speeds, 2)} × real time`)
}

await main(async () => {
  const { values } = parseArgs({
    options: {
      chromium: { type: 'string', default: '/usr/bin/chromium' },
      runs: { type: 'string', default: '5' },
      help: { type: 'boolean' },
    },
  })
  if (values.help) return console.log(usage)
  if (!/^[1-9]\d*$/.test(values.runs))
    throw new Error(`--runs is "${values.runs}"; it has to be a whole number from 1`)
  const browser = await chromium.launch({ executablePath: values.chromium, args: CHROMIUM_FLAGS })
  const folder = mkdtempSync(join(tmpdir(), 'quorate-measure-'))
  try {
    execFileSync(process.execPath, [fileURLToPath(new URL('build.mjs', import.meta.url)), folder])
    const site = await serve(folder)
    site.server.unref()
    const machine = `${cpus().length} × ${cpus()[0]?.model}, load ${loadavg()[0]?.toFixed(1)}`
    console.log(`Chromium ${browser.version()} without a GPU, ${machine}`)
    await measure(browser, site, Number(values.runs))
  } finally {
    await browser.close()
    rmSync(folder, { recursive: true, force: true })
  }
})
