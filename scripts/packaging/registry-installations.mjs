// Installs published packages from the rehearsal's registry, with the commands of their published READMEs.
import { deepStrictEqual, match, strictEqual } from 'node:assert'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { MANAGERS, toolsOf } from './installers.mjs'
import { emptyProject, freePort, runAll, start } from './newcomer-commands.mjs'
import { tarballOf } from './pack.mjs'
import { readmeOf, runExample } from './package-readme.mjs'
import { checkLua } from './packed-lua.mjs'
import { registryName } from './workspace.mjs'

/**
 * @typedef {object} Reader
 * @property {string} manager `npm` or `pnpm`
 * @property {(commands: string, cwd: string) => Promise<string>} shell
 * @property {(name: string) => Promise<string>} commandsOf the first commands of a published README, for this package manager
 */

const bundle = registryName('quorate')

/**
 * Starts the demo, and runs the commands that it suggests. They must find the installed package.
 * @param {Reader} reader
 * @param {string} project
 */
async function useCommand({ shell }, project) {
  const demo = start(`exec node_modules/.bin/quorate demo --port ${await freePort()}`, project)
  try {
    const [, put = '', get = ''] = await demo.until(/(npx \S+ put .*)\s+(npx \S+ get .*)\n/)
    strictEqual(put.split(' ')[1], bundle)
    // With this setting, npx fails instead of downloading.
    const npx = (/** @type {string} */ command) => shell(`npm_config_yes=false ${command}`, project)
    await npx(put)
    for (const read of [get, 'npx quorate get greeting']) match(await npx(read), /^hello$/m)
  } finally {
    await demo.interrupt()
  }
}

/** @type {Record<string, (reader: Reader, project: string) => Promise<void>>} */
const CHECKS = {
  async ring({ manager, shell, commandsOf }, project) {
    await shell(await commandsOf('@quorate/ring'), project)
    await runExample(readmeOf('ring').code, project)
    if (manager === 'npm')
      deepStrictEqual(readdirSync(join(project, 'node_modules', '@quorate')), ['core', 'ring'])
  },
  async 'composed store'({ shell, commandsOf }, project) {
    await shell(await commandsOf('@quorate/resp'), project)
    await checkLua('@quorate/resp', project)
  },
  async 'bundle under its alias'(reader, project) {
    await reader.shell(await reader.commandsOf('quorate'), project)
    await runExample(readmeOf('quorate').code, project)
    await checkLua('quorate/resp', project)
    await useCommand(reader, project)
  },
  async 'bundle under its own name'(reader, project) {
    await reader.shell((await reader.commandsOf('quorate')).replace('quorate@npm:', ''), project)
    await runExample(readmeOf('quorate').code.replace(`'quorate'`, `'${bundle}'`), project)
    await checkLua(`${bundle}/resp`, project)
    await useCommand(reader, project)
  },
  async template({ shell, commandsOf }, project) {
    // `npm start` would not end.
    await shell((await commandsOf('create-quorate')).replace(/^\w+ start$/m, ''), project)
  },
}

/**
 * @param {Awaited<ReturnType<typeof import('./loopback-registry.mjs').loopbackRegistry>>} registry
 * @param {string} packed the folder of the published tarballs
 * @param {string} work
 */
export async function checkInstallations(registry, packed, work) {
  for (const installer of MANAGERS.filter(({ source }) => /^(?:npm@10|pnpm)/.test(source))) {
    const { command: manager, source } = installer
    const run = registry.runWith(await toolsOf(installer, work))
    /** @type {Reader} */
    const reader = {
      manager,
      shell: (commands, cwd) => run(cwd, 'bash', '-ec', commands),
      async commandsOf(name) {
        const readme = await run(packed, 'tar', '-xzOf', tarballOf(name), 'package/README.md')
        const [, commands = ''] = /^```sh\n([\s\S]*?)^```/m.exec(readme) ?? []
        if (manager === 'npm') return commands
        const [, add = 'pnpm install'] = /replace `npm install` with `(.+?)`/.exec(readme) ?? []
        return commands.replace('npm install', add).replaceAll(/^npm /gm, 'pnpm ')
      },
    }
    // In another registry, the names may belong to someone else.
    strictEqual((await run(work, manager, 'config', 'get', 'registry')).trim(), registry.url)
    await runAll(
      Object.entries(CHECKS).map(([title, check], at) => ({
        title: `${source}: ${title}`,
        check: () => check(reader, emptyProject(join(work, `${source}-${at}`))),
      })),
    )
    console.log(`${source}: ${Object.keys(CHECKS).join(', ')}`)
  }
}
