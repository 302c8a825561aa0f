/**
 * What a flag means when it is given twice.
 *
 * A flag that names things to act on, such as files or users, has a collector as its parser, and adds to them. Every other flag has a single
 * value: the last one wins, with a warning.
 */
import { type Command, InvalidArgumentError, type Option } from 'commander'
import { parseWholeNumber } from './values.ts'

type Collector<Value> = (text: string, before: Value | undefined) => Value

const collectors = new WeakSet<object>()

/** Declares that `parse` keeps the flag's earlier values. */
export function collector<Value>(parse: Collector<Value>): Collector<Value> {
  collectors.add(parse)
  return parse
}

/** Each occurrence of the flag is one item. */
export function collectEach<Item>(parse: (text: string) => Item): Collector<Item[]> {
  return collector((text, before = []) => [...before, parse(text)])
}

/** Each occurrence of the flag is a list, separated by commas. */
export function collectList<Item>(parse: (text: string) => Item): Collector<Item[]> {
  return collector((text, before = []) => [...before, ...text.split(',').map((item) => parse(item.trim()))])
}

export const collectText: Collector<string[]> = collectEach(String)
export const collectNumbers: Collector<number[]> = collectList(parseWholeNumber)

/** For a flag that becomes a config whose value is a list. */
export const collectJoined: Collector<string> = collector((text, before) =>
  before === undefined ? text : `${before},${text}`,
)

export const collectPair: Collector<Record<string, string>> = collector((text, before) => {
  const equals = text.indexOf('=')
  if (equals <= 0) throw new InvalidArgumentError('expected key=value.')
  return { ...before, [text.slice(0, equals)]: text.slice(equals + 1) }
})

export function isRepeatable({ parseArg, variadic }: Option): boolean {
  return parseArg === undefined ? variadic : collectors.has(parseArg)
}

/** The values stay out of the message, because a URL or a config may hold a password. */
function overrideWarning(subject: string): string {
  return `${subject} is given more than once; only its last value is used`
}

/** Reports each single value, and each key of a `key=value` flag, that a later occurrence replaces with another value. */
export function reportOverrides(command: Command, onWarning: (message: string) => void): void {
  const given = new Map<string, string>()
  for (const option of command.options) {
    const hasKeys = option.parseArg === collectPair
    if (!option.required || (isRepeatable(option) && !hasKeys)) continue

    command.on(`option:${option.name()}`, (text: string) => {
      // `consume -o` passes a value that is no format on to `--offset`.
      if (option.argChoices?.includes(text) === false) return
      const key = hasKeys ? ` ${text.slice(0, text.indexOf('='))}` : ''
      const slot = option.attributeName() + key
      if ((given.get(slot) ?? text) !== text)
        onWarning(overrideWarning(`${option.long ?? option.short}${key}`))
      given.set(slot, text)
    })
  }
}
