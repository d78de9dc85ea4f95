// The contracts that a replaceable part must meet. `@quorate/conformance/TOPIC` has the suites that
// test them, and `docs/extend/TOPIC.md` is the guide to writing such a part.
import { hasBehaviour, interfacesOf, isImplementation } from './implementations.mjs'
import { namedTypes, productsOf, resultsOf } from './implementations.mjs'
import { exportsOf, isFunction, signaturesOf } from './symbols.mjs'

/** @import { DeclarationReflection as Declaration, ProjectReflection } from 'typedoc' */
/** @import { Guide } from './guides.mjs' */

/**
 * @typedef {object} Contract
 * @property {string} topic such as `storage`
 * @property {Declaration[]} types the interface that a part implements, then those that it creates
 * @property {Declaration} suite
 * @property {Guide} guide
 * @property {Declaration[]} parts the functions that create an implementation
 */

const CONFORMANCE = '@quorate/conformance'

/**
 * One contract for each interface that a suite tests.
 * @param {ProjectReflection} project
 * @param {Guide[]} guides
 * @returns {Contract[]}
 */
export function contractsOf(project, guides) {
  const entryPoints = project.children ?? []
  const symbols = [...new Set(entryPoints.flatMap(exportsOf))].filter((one) => !isOfSuite(one))
  return entryPoints.flatMap((entryPoint) => {
    const topic = entryPoint.name.replace(`${CONFORMANCE}/`, '')
    const guide = guides.find(({ url }) => url === `/extend/${topic}`)
    if (guide === undefined) return []
    return exportsOf(entryPoint)
      .filter((one) => isFunction(one) && one.name.endsWith('Conformance'))
      .flatMap((suite) =>
        subjectsOf(suite, symbols).map((type) => ({
          topic,
          types: [type, ...productsOf(type)],
          suite,
          guide,
          parts: symbols.filter((one) => isImplementation(one) && provides(one, type)),
        })),
      )
  })
}

/**
 * The interfaces that a suite's options supply. A suite that declares its own copy of an interface
 * is named after the original.
 * @param {Declaration} suite
 * @param {Declaration[]} symbols
 */
function subjectsOf(suite, symbols) {
  const reached = new Set(namedTypes(signaturesOf(suite)[0]?.parameters?.[0]?.type))
  for (const type of reached)
    if (isOfSuite(type)) for (const one of type.children?.flatMap(resultsOf) ?? []) reached.add(one)
  /** @type {(type: Declaration) => boolean} */
  const isNamesake = ({ name }) => `${name}Conformance`.toLowerCase() === suite.name.toLowerCase()
  return symbols.filter((one) => hasBehaviour(one) && (reached.has(one) || isNamesake(one)))
}

/**
 * Whether a function returns the type, or an object that creates it, as `memoryNetwork` does.
 * @param {Declaration} symbol
 * @param {Declaration} type
 */
function provides(symbol, type) {
  return interfacesOf(symbol).some((one) => one === type || productsOf(one).includes(type))
}

/** @param {Declaration} symbol */
function isOfSuite(symbol) {
  return symbol.getFullName().startsWith(CONFORMANCE)
}
