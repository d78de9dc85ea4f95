// Reads a flag that selects from a list of names, such as the parts of a suite.

/** The comma-separated names in the flag `values[flag]`. */
export function namesOf<Flag extends string, Name extends string>(
  values: Readonly<Record<NoInfer<Flag>, string>>,
  flag: Flag,
  known: readonly Name[],
): Name[] {
  const names = values[flag].split(',') as Name[]
  if (names.every((name) => known.includes(name))) return names
  throw new Error(`--${flag} must be among ${known.join(', ')}, got "${values[flag]}"`)
}
