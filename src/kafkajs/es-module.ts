/** The entry point for `import`. kafkajs is a CommonJS module, so programs also import all of it as the default. */
import * as api from './index.ts'

export * from './index.ts'

/** A copy, because tests replace its members, and those of a namespace are read-only. */
export default { ...api }
