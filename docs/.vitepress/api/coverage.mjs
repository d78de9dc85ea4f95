// Checks that the task groups are complete: they list every value, and links lead to every other type.
import { START } from './task-groups.mjs'

const REMEDY = 'see docs/.vitepress/api/task-groups.mjs'

/** Types that no page names, so that only the search finds them. Pages show most of these aliases expanded. */
const UNNAMED = new Set([
  '/api/core/types/Epoch',
  '/api/core/types/MetricLabels',
  '/api/core/types/WorkNotice',
  '/api/kv/types/KvSchemaIssue',
  '/api/kv/types/RawKey',
  '/api/kv/types/WatchToken',
  '/api/linearizability/types/JointState',
  '/api/sim/types/FullPromises',
  '/api/sim/types/GroupContext',
])

/**
 * The problems of one entry point's groups.
 * @param {string} entryPoint
 * @param {{ title: string, names: string[] }[]} groups
 * @param {{ name: string, mustBeListed: boolean }[]} exported
 */
export function groupProblems(entryPoint, groups, exported) {
  const listed = groups.flatMap(({ names }) => names)
  return [
    ...(groups[0]?.title === START ? [] : [`must begin with the group "${START}"`]),
    ...listed
      .filter((name) => !exported.some((one) => one.name === name))
      .map((name) => `must not list ${name}, which it does not export`),
    ...exported
      .filter(({ name, mustBeListed }) => mustBeListed && !listed.includes(name))
      .map(({ name }) => `must list ${name} in a group`),
  ].map((problem) => `${entryPoint} ${problem}; ${REMEDY}`)
}

/**
 * One problem for each of `urls` that no chain of links from the reference's index leads to.
 * @param {string[]} urls
 * @param {Map<string, string>} pages the text of each page, by its address
 */
export function unreachablePages(urls, pages) {
  const reached = new Set(['/api/'])
  for (const url of reached)
    for (const link of pages.get(url)?.match(/(?<=href="|\]\()\/api\/[^"#)]*/g) ?? [])
      reached.add(link)
  return urls
    .filter((url) => !reached.has(url) && !UNNAMED.has(url))
    .map((url) => `${url} must be listed, or linked from a listed page; ${REMEDY}`)
}
