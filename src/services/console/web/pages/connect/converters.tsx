/** Fills in a new sink's converters from a record of its first topic. */
import { useEffect, useRef, useState } from 'react'
import type { ConnectorConfig } from '../../../api/connect.ts'
import { firstTopicOf } from '../../../api/constants.ts'
import { useApi } from '../../lib/api.ts'
import { visible } from '../../lib/format.ts'
import { Notice } from '../../ui/states.tsx'
import { shortName } from './states.tsx'

interface SuggestionProps {
  readonly config: ConnectorConfig
  /** False for a connector that exists, whose output must not change unasked. */
  readonly fillsIn: boolean
  readonly onChange: (config: ConnectorConfig) => void
}

const TYPING_PAUSE_MS = 300
const CONVERTER_CONFIG = /^(key|value)\.converter/

const aliasOf = (plugin: string): string => shortName(plugin).replace(/Connector$/, '')

function useSettled(text: string): string {
  const [settled, setSettled] = useState(text)
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), TYPING_PAUSE_MS)
    return () => clearTimeout(timer)
  }, [text])
  return settled
}

export function ConverterSuggestion({ config, fillsIn, onChange }: SuggestionProps) {
  const plugins = useApi('plugins', {}, { refreshMs: false }).data ?? []
  const plugin = aliasOf(config['connector.class'] ?? '')
  // A mirror has `topics` too, which are those of another cluster.
  const isSink = plugins.some(({ name, type }) => type === 'sink' && aliasOf(name) === plugin)
  const topic = useSettled(isSink ? firstTopicOf(config) : '')
  const suggested = useApi(
    'connector/converters',
    { topic },
    { refreshMs: false, enabled: topic !== '' },
  ).data
  const previous = useRef<ConnectorConfig>({})
  useEffect(() => {
    if (!fillsIn || suggested === undefined || suggested === previous.current) return
    const entries = Object.entries(config)
    const hasOwnChoice = entries.some(
      ([name, value]) => CONVERTER_CONFIG.test(name) && previous.current[name] !== value,
    )
    previous.current = suggested
    if (!hasOwnChoice)
      onChange({
        ...Object.fromEntries(entries.filter(([name]) => !CONVERTER_CONFIG.test(name))),
        ...suggested,
      })
  }, [suggested, config, fillsIn, onChange])

  const settings = Object.entries(suggested ?? {}).map(([name, value]) => `${name}=${shortName(value)}`)
  if (settings.length === 0) return null
  return (
    <Notice tone="info" title={`Converters that fit a record of ${visible(topic)}`}>
      <p>
        <code>{settings.join(', ')}</code>
      </p>
    </Notice>
  )
}
