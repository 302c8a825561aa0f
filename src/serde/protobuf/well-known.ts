/** The files that a Protobuf schema may import without a reference, as in Confluent's registry. */
import type { DescFile } from '@bufbuild/protobuf'
import * as pb from '@bufbuild/protobuf/wkt'

export const COMPILED_FILES: ReadonlyMap<string, DescFile> = new Map(
  [
    pb.file_google_protobuf_any,
    pb.file_google_protobuf_api,
    pb.file_google_protobuf_descriptor,
    pb.file_google_protobuf_duration,
    pb.file_google_protobuf_empty,
    pb.file_google_protobuf_field_mask,
    pb.file_google_protobuf_source_context,
    pb.file_google_protobuf_struct,
    pb.file_google_protobuf_timestamp,
    pb.file_google_protobuf_type,
    pb.file_google_protobuf_wrappers,
  ].map((file) => [file.proto.name, file]),
)

/** Numbers the fields from 1. */
function message(name: string, ...fields: string[]): string {
  return `message ${name} { ${fields.map((field, index) => `${field} = ${index + 1};`).join(' ')} }`
}

/** Numbers the values from 0. */
function enumeration(name: string, values: string): string {
  return `enum ${name} { ${values
    .split(' ')
    .map((value, index) => `${value} = ${index};`)
    .join(' ')} }`
}

function all(type: string, names: string): string[] {
  return names.split(' ').map((name) => `${type} ${name}`)
}

const GOOGLE_TYPES = {
  calendar_period: enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR',
  ),
  color: `import "google/protobuf/wrappers.proto"; ${message('Color', ...all('float', 'red green blue'), 'google.protobuf.FloatValue alpha')}`,
  date: message('Date', ...all('int32', 'year month day')),
  datetime: `import "google/protobuf/duration.proto";
    message DateTime {
      int32 year = 1; int32 month = 2; int32 day = 3;
      int32 hours = 4; int32 minutes = 5; int32 seconds = 6; int32 nanos = 7;
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }
    ${message('TimeZone', ...all('string', 'id version'))}`,
  dayofweek: enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY',
  ),
  decimal: message('Decimal', 'string value'),
  expr: message('Expr', ...all('string', 'expression title description location')),
  fraction: message('Fraction', ...all('int64', 'numerator denominator')),
  interval: `import "google/protobuf/timestamp.proto"; ${message('Interval', ...all('google.protobuf.Timestamp', 'start_time end_time'))}`,
  latlng: message('LatLng', ...all('double', 'latitude longitude')),
  localized_text: message('LocalizedText', ...all('string', 'text language_code')),
  money: message('Money', 'string currency_code', 'int64 units', 'int32 nanos'),
  month: enumeration(
    'Month',
    'MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER',
  ),
  phone_number: `message PhoneNumber {
      ${message('ShortCode', ...all('string', 'region_code number'))}
      oneof kind { string e164_number = 1; ShortCode short_code = 2; }
      string extension = 3;
    }`,
  postal_address: message(
    'PostalAddress',
    'int32 revision',
    ...all(
      'string',
      'region_code language_code postal_code sorting_code administrative_area locality sublocality',
    ),
    ...all('repeated string', 'address_lines recipients'),
    'string organization',
  ),
  quaternion: message('Quaternion', ...all('double', 'x y z w')),
  timeofday: message('TimeOfDay', ...all('int32', 'hours minutes seconds nanos')),
}

/** Each lacks its first line, `syntax = "proto3";`. */
export const SOURCE_FILES: ReadonlyMap<string, string> = new Map([
  ...Object.entries(GOOGLE_TYPES).map(
    ([name, body]) => [`google/type/${name}.proto`, `package google.type; ${body}`] as const,
  ),
  [
    'confluent/type/decimal.proto',
    `package confluent.type; ${message('Decimal', 'bytes value', 'uint32 precision', 'int32 scale')}`,
  ],
  // The path in Confluent's JavaScript and Python clients.
  ['confluent/types/decimal.proto', 'import public "confluent/type/decimal.proto";'],
  [
    'confluent/meta.proto',
    `package confluent;
    import "google/protobuf/descriptor.proto";
    ${message('Meta', 'string doc', 'map<string, string> params', 'repeated string tags')}
    extend google.protobuf.FileOptions { Meta file_meta = 1088; }
    extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
    extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
    extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
    extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
  ],
])

export function isWellKnown(path: string): boolean {
  return COMPILED_FILES.has(path) || SOURCE_FILES.has(path)
}
