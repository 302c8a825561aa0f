/** Reads the JSON that users write or paste: a config, or a body of `POST /connectors`. */
import type { ConnectorConfig } from '../../../api/connect.ts'

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

export function parseConfigText(text: string): ConnectorConfig {
  let parsed: unknown
  try {
    // Numbers keep their digits, because a config's values are text.
    parsed = JSON.parse(
      text.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g, (token) =>
        token.startsWith('"') ? token : `"${token}"`,
      ),
    )
  } catch {
    throw new Error('The config is not valid JSON.')
  }
  if (!isObject(parsed)) throw new Error('The config must be a JSON object.')
  const { config, name, ...others } = parsed
  const [extra] = isObject(config)
    ? Object.keys(others).filter((key) => !['tasks', 'type'].includes(key))
    : []
  if (extra !== undefined) throw new Error(`${extra}: only "name" can stand beside "config".`)
  const entries = Object.entries(isObject(config) ? { name, ...config } : parsed).filter(
    ([, value]) => (value ?? null) !== null,
  )
  const [nested] = entries.find(([, value]) => typeof value === 'object') ?? []
  if (nested !== undefined)
    throw new Error(`${nested}: expected a string. Separate the items of a list with commas.`)
  return Object.fromEntries(entries.map(([key, value]) => [key, String(value)]))
}

export const configText = ({ name: _name, ...config }: ConnectorConfig): string =>
  JSON.stringify(config, null, 2)
