// Decides which examples in doc comments are complete programs, which a reader can paste and run.

/** The parts that a user installs one by one. */
const PARTS = /^packages[\\/](?:ring|raft|paxos|transport-ws|storage-memory|storage-fs)[\\/]/

/** The functions that join those parts. */
const COMPOSERS = /^export (?:async )?function (?:createHost|replicate|createCluster)\b/

/**
 * Whether the example that begins at `line` of a source file must run as it is.
 * @param {string} file relative to the root
 * @param {string} text
 * @param {number} line from 1
 */
export function mustRun(file, text, line) {
  const rows = text.split('\n').slice(line)
  const declaration = rows[rows.findIndex((row) => row.trim() === '*/') + 1] ?? ''
  return PARTS.test(file) || COMPOSERS.test(declaration)
}

/**
 * Why a reader could not run this code, or an empty string. Running it does not show every case,
 * because a declared name may be unused or be a global.
 * @param {string} code
 */
export function pasteProblem(code) {
  return /^\s*(?:export )?declare\s/m.test(code) ? 'must run as pasted, without `declare`' : ''
}
