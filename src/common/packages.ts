/** Loads installed packages on first use, and synchronously: a top-level `await import()` would make `require` of Sluice fail. */
import nodeModule from 'node:module'

/** `require` has a cache too, but resolves the name first, and the codecs are loaded for every block. */
const loaded = new Map<string, unknown>()
/** Why each optional package did not load. */
const failures = new Map<string, string>()

/** Bundlers must not follow these calls: they would fail on a native binary, or warn of a name that is no literal. */
function load(name: string): unknown {
  const createRequire: typeof nodeModule.createRequire = Reflect.get(nodeModule, 'createRequire')
  // A bundler that converts this file to CommonJS leaves `import.meta` empty.
  return createRequire(import.meta.url ?? __filename)(name)
}

export function requirePackage<Package>(name: string): Package {
  if (!loaded.has(name)) loaded.set(name, load(name))
  return loaded.get(name) as Package
}

/** RE2 matches the patterns that users write, in linear time. */
export function loadRe2(): typeof import('re2js') {
  return requirePackage('re2js')
}

/** Null if the package is not installed, is not in the application's bundle, or has no binary for this platform. */
export function optionalPackage<Package>(name: string): Package | null {
  if (failures.has(name)) return null
  try {
    return requirePackage(name)
  } catch (error) {
    failures.set(name, describeLoadFailure(error))
    return null
  }
}

/** Loads the package, and returns why that fails, or null if it works. */
export function findLoadFailure(name: string): string | null {
  optionalPackage(name)
  return failures.get(name) ?? null
}

/** One line with every cause: the loaders of native packages give general advice, and keep the linker's error in `cause`. */
export function describeLoadFailure(error: unknown): string {
  const reasons = new Set<string>()
  for (let cause = error as Error | undefined; cause; cause = cause.cause as Error | undefined)
    reasons.add(String(cause.message ?? cause).replace(/(\n|\. ).*/s, ''))
  return [...reasons].join(': ')
}
