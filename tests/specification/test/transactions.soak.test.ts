// Simulates the model of two-phase commit, and shows that its invariants fail without each rule.
import { expect, test } from 'vitest'
import { runQuint } from '../src/quint.ts'

const seed = Number(process.env['SOAK_SEED'] ?? 1)

test.each([
  ['init', 'No violation found'],
  ...['Validation', 'Locks', 'Floor', 'Retention'].map((rule) => [
    `without${rule}`,
    'Found an issue',
  ]),
])(`transactions from %s: %s (seed ${seed})`, { timeout: 120_000 }, (init, verdict) => {
  const { stdout, stderr } = runQuint([
    'run',
    'transactions.qnt',
    '--backend=typescript',
    `--init=${init}`,
    `--seed=${seed}`,
    '--max-samples=500',
    '--max-steps=16',
    '--invariants',
    'atomicity',
    'serializability',
  ])
  expect(stdout + stderr).toContain(verdict)
})
