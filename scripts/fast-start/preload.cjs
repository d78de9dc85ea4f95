// Loaded into the Node processes that the long tests start. These are thousands of short-lived hosts and commands,
// which would spend most of their processor time on compiling. The quick tests, the installation checks, the soak
// and `.ci/run --full` start the command as users do.
const { readFileSync, writeFileSync } = require('node:fs')
const Module = require('node:module')
const { join } = require('node:path')
const { Script } = require('node:vm')

const home = join(__dirname, '..', '..', 'packages', 'quorate')
const command = join(home, 'dist', 'cli.js')
const script = join(home, 'node_modules', '.cache', 'cli.cjs')
const bytecode = `${script}.bytecode`

/** On Node 20, a host optimizes its code early, which pays off only after it has run for longer than a test. */
function optimizeLate() {
  if (
    !process.version.startsWith('v20.') ||
    !['node', 'serve', 'demo'].includes(process.argv[2] ?? '')
  )
    return
  const flag = '--interrupt-budget=400000'
  require('node:v8').setFlagsFromString(flag)
  // A host keeps the flags that it finds here.
  process.execArgv.push(flag)
}

const requireAsCommand = Module.createRequire(command)

/** @param {string} name a package or a file URL */
async function importAsCommand(name) {
  return name.startsWith('file:') ? import(name) : requireAsCommand(name)
}

/** Runs the command from its bytecode. V8 compiles the script instead if the process has other flags. */
function runCommand() {
  const isRecording = process.env.RECORD_BYTECODE === '1'
  const compiled = new Script(readFileSync(script, 'latin1'), {
    filename: script,
    cachedData: isRecording ? undefined : readFileSync(bytecode),
  })
  if (isRecording) process.once('exit', () => writeFileSync(bytecode, compiled.createCachedData()))
  optimizeLate()
  compiled.runInThisContext()(requireAsCommand, importAsCommand)
}

if (process.argv[1] === command) Module.runMain = runCommand
else optimizeLate()

module.exports = { command, script }
