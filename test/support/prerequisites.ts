/** Tests that need another program skip on a developer's machine that lacks it. In CI they fail. */

/** Returns `isPresent`, for `skipIf`. */
export function hasPrerequisite(name: string, isPresent: boolean): boolean {
  if (isPresent) return true
  if (process.env.REQUIRE_PREREQUISITES === '1') throw new Error(`These tests need ${name}`)
  console.warn(`Skipping the tests that need ${name}`)
  return false
}
