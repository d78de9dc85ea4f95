// With `declaration: true`, a project can export what the built package returns, without writing the types.
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { sampledCases } from '../../simulation/sample.ts'

const root = fileURLToPath(new URL('../../../../..', import.meta.url))
const SCOPED = '@scope/bundle'
const PROGRAM = `
import { connect, connectStore, defineStore, jsonCodec, openStore } from 'quorate'
export const carts = defineStore({
  name: 'carts',
  perKey: { size: 0, tags: [] as string[] },
  indexes: { bySize: ['size'], byTag: ['tags[]', 'size'] },
  commands: { add: (cart) => ++cart.size },
  queries: { size: (cart) => cart.size },
})
export const open = () => openStore({ data: './data', stores: [carts] })
declare const store: Awaited<ReturnType<typeof open>>
export const members = { ...store }
export const kv = store.kv
export const calls = { ...kv }
export const client = store.use(carts)
export const cart = (id: string) => client.key(id)
export const liveCart = (id: string) => client.watch.key(id).size()
export const cartIds = () => client.keys()
export const largest = () => client.each({ index: 'bySize', reverse: true }).size()
export const { each } = client
export const codec = jsonCodec<number>()
export const prices = kv.at('prices/', codec)
export const price = (id: string) => prices.get(id)
export const setPrice = (id: string) => prices.put(id, 1)
export const dropPrice = (id: string) => prices.delete(id)
export const swapPrice = (id: string) => prices.compareAndSet(id, { absent: true }, 1)
export const page = () => prices.page()
export const changes = () => prices.watch({})
export const lock = () => kv.lock('job')
export const lease = () => kv.lease({ ttlMs: 10_000 })
export const status = () => kv.status()
export const remote = (address: string) => connect(address)
export const remoteCarts = (address: string) => connectStore(carts, address)
`
let work: string
/** Where the files are: npm copies them to the imported name, and pnpm links to them. */
const places = {
  npm: 'npm/node_modules/quorate',
  pnpm: `pnpm/node_modules/.pnpm/bundle/node_modules/${SCOPED}`,
}

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true })
  symlinkSync(target, path, 'junction')
}

beforeAll(() => {
  work = mkdtempSync(join(tmpdir(), 'quorate-declaration-'))
  const home = join(root, 'packages/quorate')
  const manifest = JSON.parse(readFileSync(join(home, 'package.json'), 'utf8')) as object
  for (const place of Object.values(places)) {
    const filter = (path: string): boolean => !/\.(?:js|map)$/.test(path)
    cpSync(join(home, 'dist'), join(work, place, 'dist'), { recursive: true, filter })
    writeFileSync(join(work, place, 'package.json'), JSON.stringify({ ...manifest, name: SCOPED }))
  }
  link(join(root, 'node_modules/@types'), join(work, 'node_modules/@types'))
})

afterAll(() => rmSync(work, { recursive: true }))

const cases = [
  ['typescript', 'npm', 'quorate'],
  ['typescript', 'pnpm', 'quorate'],
  ['typescript-7', 'pnpm', 'quorate'],
  ['typescript-7', 'pnpm', SCOPED],
] as const

const KINDS = ['mts', 'cts'] as const

/** The older compiler is slow, so CI gives it one kind of file with each package manager. */
function kindsOf([compiler, manager]: (typeof cases)[number]): readonly string[] {
  if (compiler !== 'typescript') return KINDS
  return sampledCases(manager === 'npm' ? KINDS : KINDS.toReversed())
}

test.each(cases.flatMap((one) => kindsOf(one).map((kind) => [...one, kind] as const)))(
  '%s names the exported types when %s has installed %s, in a .%s file',
  (compiler, manager, name, kind) => {
    const cwd = manager === 'npm' ? join(work, 'npm') : mkdtempSync(join(work, 'project-'))
    if (manager === 'pnpm') link(join(work, places.pnpm), join(cwd, 'node_modules', name))
    writeFileSync(join(cwd, `db.${kind}`), PROGRAM.replace(`'quorate'`, `'${name}'`))
    const compilerOptions = {
      declaration: true,
      strict: true,
      skipLibCheck: true,
      module: 'nodenext',
      lib: ['es2023', 'esnext.disposable'],
      types: ['node'],
    }
    const config = { compilerOptions, files: [`db.${kind}`] }
    writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify(config))
    const tsc = join(root, 'node_modules', compiler, 'bin/tsc')
    const result = spawnSync(process.execPath, [tsc], { cwd, encoding: 'utf8' })
    expect(result).toMatchObject({ status: 0, stdout: '' })
    const declarations = readFileSync(join(cwd, `db.d.${kind}`), 'utf8')
    expect(declarations).toContain(`import("${name}/kv"`)
    expect(declarations).not.toMatch(/node_modules|\/dist\//)
  },
  60_000,
)
