/** Reads the fields of a query string or a JSON body. A wrong field gets status 400 and is named. */
import { HttpError } from '../../common/http/errors.ts'
import { isObject } from '../../common/http/json-body.ts'

/** Kafka's limit for a string. */
const NAME_BYTES_MAX = 32_767

export class Input {
  readonly fields: Readonly<Record<string, unknown>>

  constructor(fields: unknown) {
    if (!isObject(fields)) throw new HttpError(400, 'Expected a JSON object.')
    this.fields = fields
  }

  has(field: string): boolean {
    return (this.fields[field] ?? null) !== null
  }

  text(field: string): string {
    const value = this.fields[field]
    return typeof value === 'string' && value.isWellFormed() ? value : refuse(field, 'a string')
  }

  name(field: string, bytesMax = NAME_BYTES_MAX): string {
    const text = this.text(field)
    return text !== '' && Buffer.byteLength(text) <= bytesMax ? text : refuse(field, `1 to ${bytesMax} bytes`)
  }

  integer(field: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
    const value = this.fields[field]
    const number = typeof value === 'string' && /^-?\d+$/.test(value) ? Number(value) : value
    return typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max
      ? number
      : refuse(field, `an integer from ${min} to ${max}`)
  }

  flag(field: string): boolean {
    return this.fields[field] === true || this.fields[field] === 'true'
  }

  choice<Choice extends string>(field: string, choices: readonly Choice[]): Choice {
    return (
      choices.find((choice) => choice === this.fields[field]) ?? refuse(field, `one of ${choices.join(', ')}`)
    )
  }

  object(field: string): Input {
    return isObject(this.fields[field]) ? new Input(this.fields[field]) : refuse(field, 'an object')
  }

  list(field: string, lengthMax: number): unknown[] {
    const value = this.fields[field]
    return Array.isArray(value) && value.length <= lengthMax
      ? value
      : refuse(field, `a list of at most ${lengthMax} items`)
  }

  objects(field: string, lengthMax: number): Input[] {
    return this.list(field, lengthMax).map((item) => new Input(item))
  }
}

function refuse(field: string, expected: string): never {
  throw new HttpError(400, `${field}: expected ${expected}.`)
}
