// Recognizes errors that the JavaScript engine or the cluster raised, so that their messages can be
// hidden from end users. The type of an error does not show its origin, because an application may
// deliberately throw the same types, such as `TypeError`. This file therefore matches known
// messages. If the option `strictErrors` is set, errors are hidden by their type alone, and this
// file is not used.
import type { Response } from '@quorate/runtime/internal'

const MESSAGES = new Map<string, readonly RegExp[]>([
  [
    'TypeError',
    [
      /^Cannot (read|set) properties of (undefined|null)/,
      /^Cannot (destructure|create|assign to read only) property '/,
      /^Cannot (convert undefined or null to object|use 'in' operator|mix BigInt)/,
      / is not (a function|a constructor|iterable)($| \(cannot read| or its return)/,
      /^(Assignment to constant variable|Converting circular structure|Reduce of empty array)/,
    ],
  ],
  ['RangeError', [/^(Maximum call stack size exceeded|Invalid (array|string) length)$/]],
  ['ReferenceError', [/^[\w$]+ is not defined$/, /^Cannot access '.*' before initialization$/]],
  ['SyntaxError', [/^Unexpected token .* is not valid JSON$/s, / JSON at position \d/]],
  [
    'QuorateError',
    [
      /^quota exceeded: -?\d+ more bytes do not fit/,
      /^the disks? of hosts? .* full or nearly so/,
      /^the record of this key cannot be migrated/,
    ],
  ],
])

export function isUnintended({ name, message }: Required<Response>['error']): boolean {
  return MESSAGES.get(name)?.some((pattern) => pattern.test(message)) === true
}
