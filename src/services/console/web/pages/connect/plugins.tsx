/** Connect's plugins, and the configs of one. */
import type { PluginKey, PluginSummary } from '../../../api/connect.ts'
import { useApi } from '../../lib/api.ts'
import { visible } from '../../lib/format.ts'
import { SearchBox, useSearchFilter } from '../../ui/controls.tsx'
import { Badge, Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { NameLink } from '../links.tsx'
import { shortName } from './states.tsx'

const COLUMNS: readonly Column<PluginSummary>[] = [
  { title: 'Plugin', value: ({ name }) => name, cell: ({ name }) => <NameLink page="plugins" name={name} /> },
  {
    title: 'Type',
    width: 160,
    value: ({ type }) => type,
    cell: ({ type }) => <Badge>{visible(type)}</Badge>,
  },
  { title: 'Version', width: 120, isOptional: true, value: ({ version }) => version },
]

export function PluginsPage() {
  const query = useApi('plugins', {}, { refreshMs: false })
  const matches = useSearchFilter()
  return (
    <Page title="Plugins">
      <Card tools={<SearchBox label="Search plugins" />}>
        <Loaded query={query}>
          {(plugins) => (
            <Table
              label="Plugins"
              rows={plugins.filter(({ name, type }) => matches(name, type))}
              columns={COLUMNS}
              keyOf={({ name, version }) => `${name} ${version}`}
              empty={<Empty title="No plugins" />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}

function Key({ name, type, isRequired, default: preset, documentation, choices }: PluginKey) {
  return (
    <li>
      <div>
        <code>{visible(name)}</code>
        <p className="muted">{visible(documentation.replace(/\s+/g, ' '))}</p>
        {choices.length > 0 && <p className="muted">Values: {visible(choices.join(', '))}</p>}
      </div>
      {preset && <span className="muted">Default: {visible(preset)}</span>}
      {isRequired && <Badge tone="info">Required</Badge>}
      <Badge>{visible(type.toLowerCase())}</Badge>
    </li>
  )
}

export function PluginPage({ name }: { readonly name: string }) {
  const query = useApi('plugin', { name }, { refreshMs: false })
  const matches = useSearchFilter()
  return (
    <Page title={shortName(name)} parent={{ title: 'Plugins', path: '/plugins' }}>
      <Card title="Configs" tools={<SearchBox label="Search configs" />}>
        <Loaded query={query}>
          {(keys) =>
            keys.length === 0 ? (
              <Empty title="No configs" />
            ) : (
              <ul className="events">
                {keys
                  .filter((one) => matches(one.name, one.documentation))
                  .map((one) => (
                    <Key key={one.name} {...one} />
                  ))}
              </ul>
            )
          }
        </Loaded>
      </Card>
    </Page>
  )
}
