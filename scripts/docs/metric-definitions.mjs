// Reads the name, type and help text of every metric from the sources. A scrape of a running host
// would miss the metrics that are registered only after a fault.
import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { allPackages } from '../packaging/workspace.mjs'

/** @typedef {{ name: string, type: string, help: string }} Metric */

const REGISTRATION = /(?:\.counter|\.gauge|\.histogram|renamedGauge)\(/
const DEFINITION =
  /(histogram\(\s*|distribution\(\s*)?'((?:quorate|kv|process)_\w+)'(?:,\s*'([^'\n]* [^'\n]*)')?/g

/**
 * The metrics that source text registers, sorted by name. Counters end in `_total`, as Prometheus requires.
 * @param {string} source
 * @returns {Metric[]}
 */
export function metricsIn(source) {
  const mentions = [...source.matchAll(DEFINITION)]
  return [...new Set(mentions.map(([, , name = '']) => name))].toSorted().map((name) => {
    const [, histogram, , help] =
      mentions.find(([, , each, text]) => each === name && text !== undefined) ?? []
    if (help === undefined) throw new Error(`the help text of ${name} must follow its name`)
    const type = name.endsWith('_total') ? 'counter' : 'gauge'
    return { name, type: histogram === undefined ? type : 'histogram', help }
  })
}

/** The metrics of all packages. */
export function metricDefinitions() {
  const sources = allPackages()
    .filter(({ manifest }) => 'exports' in manifest)
    .flatMap(({ path: folder }) =>
      readdirSync(join(folder, 'src'), { recursive: true, encoding: 'utf8' })
        .filter((file) => file.endsWith('.ts'))
        .map((file) => readFileSync(join(folder, 'src', file), 'utf8')),
    )
  return metricsIn(sources.filter((source) => REGISTRATION.test(source)).join('\n'))
}
