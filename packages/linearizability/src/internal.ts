// What other Quorate packages build on. It is not a public API, and may change in any release.
export { isModelName, modelNames } from './models/by-name.ts'
export { JsonItems, type JsonItem } from './readers/json-items.ts'
export { jsonProblem } from './readers/json-problem.ts'
export { parseJson, parseJsonNumbers } from './readers/json.ts'
