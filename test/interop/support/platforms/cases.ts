/** The cases of `npm run interop -- platforms`. CI runs the short ones. */
import { arm64Cases } from './arm64.ts'
import { bundlerCases } from './bundlers.ts'
import { jestCases } from './jest.ts'
import { runtimeCases } from './runtimes.ts'
import type { PlatformCase } from './workspace.ts'

export const PLATFORM_CASES: PlatformCase[] = [...arm64Cases, ...runtimeCases, ...bundlerCases, ...jestCases]
