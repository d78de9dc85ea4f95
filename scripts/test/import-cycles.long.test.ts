// The repository has no import cycle, so `npm run deps` would also pass if its rule found none. Here the
// same configuration gets files that have one.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it, onTestFinished } from 'vitest'

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))))

it('the gate for imports fails at a cycle of types', () => {
  const folder = mkdtempSync(join(tmpdir(), 'quorate-cycle-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'a.ts'), "import type { B } from './b.ts'\nexport type A = B[]\n")
  writeFileSync(join(folder, 'b.ts'), "import type { A } from './a.ts'\nexport type B = { a: A }\n")
  const command = join(root, 'node_modules', '.bin', 'depcruise')
  const { status, stdout } = spawnSync(
    command,
    ['--config', '.dependency-cruiser.cjs', relative(root, folder)],
    { cwd: root, encoding: 'utf8' },
  )
  expect(stdout).toContain('no-circular')
  expect(status).toBe(1)
})
