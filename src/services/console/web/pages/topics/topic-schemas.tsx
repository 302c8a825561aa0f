/** The schemas of a topic's keys and values, or the one that a record names. */
import { FileBraces } from 'lucide-react'
import type { ReactNode } from 'react'
import type { SchemaText, TopicSchema } from '../../../api/views.ts'
import { useApi } from '../../lib/api.ts'
import { useParameter } from '../../lib/location.ts'
import { Editor } from '../../ui/editor.tsx'
import { Badge, Card } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { NameLink } from '../links.tsx'
import { languageOf, readable, TYPE_NAMES } from '../schemas/schema-text.ts'

interface SchemaCardProps {
  readonly title: string
  readonly schema: SchemaText
  readonly origin?: ReactNode
}

function SchemaCard({ title, schema, origin }: SchemaCardProps) {
  const tools = (
    <>
      <Badge>{TYPE_NAMES[schema.schemaType]}</Badge>
      <span className="muted end">{origin}</span>
    </>
  )
  return (
    <Card title={title} tools={tools}>
      <Editor label={title} language={languageOf(schema.schemaType)} value={readable(schema)} />
    </Card>
  )
}

function Latest({ title, schema }: { readonly title: string; readonly schema: TopicSchema | null }) {
  if (schema === null) return null
  const origin = (
    <>
      <NameLink page="schemas" name={schema.subject} /> · version {schema.version} · id {schema.id}
    </>
  )
  return <SchemaCard title={title} schema={schema} origin={origin} />
}

function ById({ id }: { readonly id: number }) {
  return (
    <Loaded query={useApi('schema', { id }, { refreshMs: false })}>
      {(schema) => <SchemaCard title={`Schema ${id}`} schema={schema} />}
    </Loaded>
  )
}

function NoSchema({ topic }: { readonly topic: string }) {
  return (
    <Card>
      <Empty title="No schema" icon={FileBraces}>
        <p>
          The registry has no subject {topic}-value or {topic}-key that you may read.
        </p>
      </Empty>
    </Card>
  )
}

export function TopicSchemas({ topic }: { readonly topic: string }) {
  const query = useApi('topic/schemas', { topic }, { refreshMs: 10_000 })
  const [id] = useParameter('id')
  return (
    <Loaded query={query}>
      {({ key, value }) => (
        <>
          {id !== '' && ![key?.id, value?.id].includes(Number(id)) && <ById id={Number(id)} />}
          <Latest title="Value schema" schema={value} />
          <Latest title="Key schema" schema={key} />
          {key === null && value === null && id === '' && <NoSchema topic={topic} />}
        </>
      )}
    </Loaded>
  )
}
