/** SimpleDateFormat in UTC, with the errors of a transform. */

import { SIMPLE_DATE_FORMAT } from '../../common/java/date-dialects.ts'
import { DatePattern, datePatternProblem as problemIn } from '../../common/java/date-pattern.ts'
import { UTC } from '../../common/java/time-zone.ts'
import { DataError } from '../api/index.ts'

export function datePatternProblem(text: string): string | undefined {
  return problemIn(text, SIMPLE_DATE_FORMAT)
}

export function dateFormatter(text: string): (ms: number) => string {
  const pattern = new DatePattern(text, SIMPLE_DATE_FORMAT)
  return (ms) => {
    try {
      return pattern.print(ms)
    } catch {
      // The message of the cause would quote the record's data.
      throw new DataError('A timestamp is out of range')
    }
  }
}

/** Like Java's, it chooses the century of a year of two digits by the time of its creation. */
export function dateParser(text: string, createdMs: number): (input: string) => number {
  const pattern = new DatePattern(text, SIMPLE_DATE_FORMAT)
  return (input) => {
    try {
      return pattern.parse(input, UTC, createdMs)
    } catch {
      // The message of the cause would quote the record's data.
      throw new DataError(`A timestamp does not match the pattern ${text}`)
    }
  }
}
