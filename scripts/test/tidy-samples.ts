// For every rule, code that breaks it and code that looks alike and does not: a rule without a
// bad sample here fails the suite, so that no rule can be one that never objects.

/** One file and how many objections the rule must raise. */
export interface Sample {
  readonly rule: string
  readonly path: string
  readonly text: string
  readonly problems: number
}

const pure = 'packages/raft/src/log.ts'
const portable = 'packages/runtime/src/api/host.ts'
const adapter = 'packages/session/src/index.ts'
const wrapper = 'packages/runtime/src/disk/free-space.ts'
const test = 'packages/raft/test/log.test.ts'
const contract = 'packages/cluster/src/internal.ts'
const header = '// Why this file exists, and what it is there\n// to keep apart from the rest.\n'

function sample(rule: string, path: string, text: string, problems: number): Sample {
  return { rule, path, text, problems }
}

// Assembled, so that this file does not contain what the rules object to.
const home = ['', 'home', 'ada', 'project'].join('/')
const registry = ['https:/', `registry.${'npmjs'}.org`, 'ws'].join('/')
const later = ['TO', 'DO'].join('')

/** The samples, by rule. */
export const samples: readonly Sample[] = [
  sample('no-bsize', wrapper, 'const free = counts.bavail * counts.bsize', 1),
  sample('no-bsize', wrapper, 'const free = volumeSpace(path, counts).freeBytes', 0),
  sample('named-contract', contract, "export * from './a.ts'", 1),
  sample('named-contract', contract, "export type * from './a.ts'; export * as b from './b.ts'", 2),
  sample('named-contract', contract, "export { a } from './a.ts'", 0),
  sample('named-contract', portable, "export * from './a.ts'", 0),
  sample('no-declared-globals', portable, 'declare const process: Node; process.exit()', 1),
  sample('no-declared-globals', portable, 'const process = 1', 0),

  sample('no-system-clock', pure, "import { systemClock as c } from '@quorate/core'", 1),
  sample('no-system-clock', pure, 'core.randomSeed()', 1),
  sample('no-system-clock', pure, "import { createRandom } from '@quorate/core'", 0),
  sample('no-system-clock', 'packages/kv/src/client/connect.ts', 'core.randomSeed()', 0),

  sample('no-io', portable, 'fetch(url); new WebSocket(url)', 2),
  sample('no-io', portable, 'const f = (fetch) => fetch(map.fetch())', 0),
  sample('no-io', adapter, "import { readFile } from 'node:fs'", 1),
  sample('no-io', adapter, "process.getBuiltinModule('fs')", 1),
  sample('no-io', adapter, "import type { Server } from 'node:http'; import 'node:crypto'", 0),
  sample('no-io', 'packages/storage-fs/src/wal.ts', "import 'node:fs'", 0),

  sample('no-async', pure, 'export async function step() {}', 1),
  sample('no-async', pure, 'export const f = async () => { await g() }', 2),
  sample('no-async', pure, 'export function f(): Promise<void> { return g() }', 1),
  sample('no-async', pure, 'for await (const x of y) z(x)', 1),
  sample('no-async', pure, 'export function promise(): void {} // await', 0),
  sample('no-async', 'packages/core/src/algorithm/lease.ts', 'async function f() {}', 1),
  sample('no-async', portable, 'export async function f() { await g() }', 0),

  sample('no-top-level-await', portable, 'const x = await load()', 1),
  sample('no-top-level-await', portable, 'for await (const x of y) z(x)', 1),
  sample('no-top-level-await', portable, 'if (a) { await b() }', 1),
  sample('no-top-level-await', portable, 'async function f() { await g() }', 0),
  sample('no-top-level-await', portable, 'await using x = open()', 1),
  sample('no-top-level-await', test, 'const x = await load()', 0),

  sample('header-comment', pure, 'export {}\n', 1),
  sample('header-comment', pure, '// The log.\nexport {}\n', 1),
  sample('header-comment', pure, '\n// After a blank line, so not at the very top of it.\n', 1),
  sample('header-comment', pure, '/** The log. */\nexport {}\n', 1),
  sample('header-comment', pure, '// - 1 2 3 4 5 6 7 8 9 ====\nexport {}\n', 1),
  sample('header-comment', pure, `${header}export {}\n`, 0),
  sample(
    'header-comment',
    pure,
    '/**\n * A package that says what it is,\n * in two lines.\n */\nexport {}\n',
    0,
  ),

  sample('file-name', 'packages/raft/src/utils.ts', '', 1),
  sample('file-name', 'packages/raft/src/log-helpers.ts', '', 1),
  sample('file-name', 'packages/raft/src/common/log.ts', '', 1),
  sample('file-name', 'packages/raft/src/GroupManager.ts', '', 1),
  sample('file-name', 'packages/kv/src/session_table.ts', '', 1),
  sample('file-name', 'packages/raft/src/read-index.ts', '', 0),

  sample('no-markers', pure, `// ${later}: later`, 1),
  sample('no-markers', 'README.md', `${later}`, 1),
  sample('no-markers', pure, 'const mastodon = 1', 0),

  sample('no-silent-skips', test, "it.only('x', () => {})", 1),
  sample('no-silent-skips', test, "describe.skip('x', () => {})", 1),
  sample('no-silent-skips', test, "it.skip.each([1])('x', () => {})", 1),
  sample('no-silent-skips', test, "it.todo('x')", 1),
  sample('no-silent-skips', test, "// Needs strace.\nit.skip('x', () => {})", 0),
  sample('no-silent-skips', test, "it('x', () => { list.skip(1); list.only() })", 0),

  sample('no-sleeps', test, 'await new Promise((resolve) => setTimeout(resolve, 50))', 1),
  sample('no-sleeps', test, 'globalThis.setTimeout(done, 50)', 1),
  sample('no-sleeps', test, "import { setTimeout as sleep } from 'node:timers/promises'", 1),
  sample('no-sleeps', test, '// Limits the rate of writes.\nsetTimeout(write, 5)', 0),
  sample('no-sleeps', test, "socket.setTimeout(0); vi.spyOn(globalThis, 'setTimeout')", 0),

  sample('no-hidden-failures', test, "each('%s', (run) => expect(() => run(1)).not.toThrow())", 1),
  sample('no-hidden-failures', test, "each('%s', (run) => expect(run).not.toThrow())", 1),
  sample('no-hidden-failures', test, "each('%s', (n) => expect(() => parse(n)).not.toThrow())", 0),
  sample('no-hidden-failures', test, "each('%s', (run) => expect(run).toThrow())", 0),

  sample('no-retries', test, "it('x', { retry: 2 }, () => {})", 1),
  sample('no-retries', 'vitest.config.ts', 'defineConfig({ test: { retry: 1 } })', 1),
  sample('no-retries', test, "it('x', () => connect({ retry: 2 }))", 0),

  sample('one-way-to-wait', test, 'vi.waitFor(check); vi.waitUntil(isDone)', 2),
  sample('one-way-to-wait', test, 'expect.poll(a, { timeout: 9 }); expect.poll(a, LIMIT)', 2),
  sample('one-way-to-wait', test, 'expect.poll(a, { interval: 9 }); page.waitFor()', 0),

  sample('one-temporary-directory', test, "mkdtempSync('a'); await fs.mkdtemp('b')", 2),
  sample('one-temporary-directory', test, 'const { path } = temporaryDirectory()', 0),

  sample('no-machine-paths', 'README.md', `cd ${home}`, 1),
  sample('no-machine-paths', 'README.md', 'GET /users/home and ./work/x', 0),

  sample('no-registry-hosts', 'package.json', `"url": "${registry}"`, 1),
  sample('no-registry-hosts', '.npmrc', ['registry=http:/', 'verdaccio:4873'].join('/'), 1),
  sample('no-registry-hosts', 'README.md', 'Install it from the registry. Then go on.', 0),

  sample('no-tarballs', 'pnpm-lock.yaml', '    resolution: {tarball: x.tgz}', 1),
  sample('no-tarballs', 'pnpm-lock.yaml', '    resolution: {integrity: sha512-x==}', 0),

  sample('no-bare-npx', 'docs/a.md', 'Run `npx quorate status`.', 1),
  sample('no-bare-npx', 'docs/a.md', '```sh\nnpm install x.tgz\n# Then:\nnpx quorate demo\n```', 0),
  sample('no-bare-npx', 'docs/a.md', 'npm install x.tgz\n## Later\nnpx quorate status', 1),
  sample('no-bare-npx', 'docs/a.md', '`npx --no quorate status`, not `npx quorate`', 0),
  sample('no-bare-npx', portable, "const hint = 'npm install, then npx quorate demo'", 1),

  sample('no-echoes', pure, 'interface Peer {\n  /** Its id. */\n  id: string\n}', 1),
  sample('no-echoes', pure, '/** All kinds of faults. */\nconst FAULT_KINDS = []', 1),
  sample('no-echoes', pure, '/** A pending write. */\nclass PendingWrite {}', 1),
  sample('no-echoes', pure, '/** A write that is not durable yet. */\nclass PendingWrite {}', 0),
  sample('no-echoes', pure, '/** Options of `put`. */\ninterface PutOptions {}', 0),

  sample('no-old-releases', pure, '// Hosts of 0.4.0 ignore it.', 1),
  sample('no-old-releases', pure, '/** @deprecated Use newWay. */', 1),
  sample('no-old-releases', pure, '// Hosts of 0.8.0 listen on 0.0.0.0 or 10.0.1.2.', 0),
  sample('no-old-releases', 'packages/kv/src/stored-formats/pages.ts', '// Written by 0.1.0.', 0),
]
