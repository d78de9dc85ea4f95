// Turns the built command into one script with cached bytecode, for `preload.cjs`. Node 20 has no cache for ES modules.
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { command, script } from './preload.cjs'

/**
 * Writes the script and its bytecode.
 * @returns {Promise<string>} the value of `NODE_OPTIONS` with which the command starts from them
 */
export async function prepareFastStart() {
  const { outputFiles } = await build({
    entryPoints: [command],
    bundle: true,
    write: false,
    format: 'cjs',
    platform: 'node',
    external: ['classic-level', 'yaml', '@peculiar/x509', 'reflect-metadata'],
    define: { 'import.meta.url': JSON.stringify(pathToFileURL(command).href) },
    minifyWhitespace: true,
    lineLimit: 200,
    logLevel: 'error',
  })
  const code = (outputFiles[0]?.text ?? '')
    // A script that is restored from bytecode cannot use `import()`. The single quote marks one in a message.
    .replace(/await\s+import\((?!')/g, 'await importModule(')
    // ASCII needs no decoding. Only regular expressions have other characters at this point.
    .replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  mkdirSync(dirname(script), { recursive: true })
  writeFileSync(script, `(function (require, importModule) {'use strict';${code}\n})`)
  const preload = fileURLToPath(new URL('preload.cjs', import.meta.url))
  const NODE_OPTIONS = `--require ${JSON.stringify(preload)}`
  const help = execFileSync(process.execPath, [command, '--help'], { encoding: 'utf8' })
  // The help loads the subcommands that follow it, and runs none.
  execFileSync(process.execPath, [command, '--help', ...(help.match(/(?<=^ {2})[a-z]+/gm) ?? [])], {
    env: { ...process.env, NODE_OPTIONS, RECORD_BYTECODE: '1' },
  })
  return NODE_OPTIONS
}
