/** The functions that a server knows. */

import { nodeRandom } from '../../../runtime/node/random.ts'
import { createNodeClock } from '../../../runtime/node/timers/clock.ts'
import { SqlError } from '../errors.ts'
import { NUMERIC_AGGREGATES } from './aggregates.ts'
import { COLLECTION_FUNCTIONS } from './collections.ts'
import { COLLECTING_AGGREGATES } from './collectors.ts'
import type { FunctionWorld, SqlFunction } from './definition.ts'
import { DISTINCT_COUNTS } from './distinct-counts.ts'
import { JSON_FUNCTIONS } from './json.ts'
import { MATH_FUNCTIONS } from './math.ts'
import { PATTERN_FUNCTIONS } from './patterns.ts'
import { STRING_FUNCTIONS } from './strings.ts'
import { TIME_FUNCTIONS } from './time.ts'
import { URL_FUNCTIONS } from './urls.ts'

export const BUILT_IN_FUNCTIONS: Readonly<Record<string, readonly SqlFunction[]>> = {
  Numbers: MATH_FUNCTIONS,
  'Text and bytes': [...STRING_FUNCTIONS, ...PATTERN_FUNCTIONS],
  'Collections and nulls': COLLECTION_FUNCTIONS,
  JSON: JSON_FUNCTIONS,
  'Dates and times': TIME_FUNCTIONS,
  URLs: URL_FUNCTIONS,
  Aggregates: [...NUMERIC_AGGREGATES, ...DISTINCT_COUNTS, ...COLLECTING_AGGREGATES],
}

export class FunctionLibrary {
  readonly world: FunctionWorld
  readonly hasUserDefined: boolean
  readonly #byName = new Map<string, SqlFunction>()

  constructor(
    userDefined: readonly SqlFunction[] = [],
    world: FunctionWorld = { clock: createNodeClock(), random: nodeRandom },
  ) {
    this.world = world
    this.hasUserDefined = userDefined.length > 0
    for (const definition of [...Object.values(BUILT_IN_FUNCTIONS).flat(), ...userDefined]) {
      const known = this.#byName.get(definition.name)
      if (known !== undefined)
        throw new SqlError(
          `${definition.path} defines function ${definition.name}, which is ${known.path ? `also in ${known.path}` : 'built in'}`,
        )
      this.#byName.set(definition.name, definition)
    }
  }

  get all(): SqlFunction[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  require(name: string): SqlFunction {
    const definition = this.#byName.get(name)
    if (definition === undefined)
      throw new SqlError(`There is no function ${name}. SHOW FUNCTIONS lists them.`)
    return definition
  }
}
