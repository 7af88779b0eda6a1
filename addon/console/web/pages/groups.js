// The list of groups of every type.

import { api } from '../lib/api.js'
import { integer } from '../lib/format.js'
import { list, numeric, pageQuery } from '../ui/table.js'
import { badge, concealed, emptyState, link, pageHeader, row, stateBadge, stats, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Groups', 'Classic, consumer, share and streams groups.'),
  load: () => api('GET /console/groups', { query: pageQuery(page) }),
  body: (loaded) => [
    unreachableNotice(loaded.unreachable),
    loaded.totals && stats({
      Groups: integer(loaded.totals.groups),
      Stable: integer(loaded.totals.stable),
      Members: integer(loaded.totals.members),
      'Total lag': integer(loaded.totals.lag),
    }),
    groupList(page, loaded),
  ],
})

/** @param {Page} page @param {import('../types.js').GroupList} loaded */
export const groupList = (page, { groups, advice, page: part }) => list(page, groups, {
  part,
  noun: 'groups',
  empty: concealed('groups', advice) || emptyState('group', 'No groups yet', 'A group appears when a consumer joins it or commits an offset.'),
  columns: [
    {
      label: 'Name',
      value: (g) => g.name,
      cell: (g) => row(link('group', g.name), g.is_queue && badge('neutral', 'queue'), g.redrive_of && badge('neutral', `part of queue ${g.redrive_of}`)),
    },
    { label: 'State', value: (g) => g.state, cell: (g) => stateBadge(g.state) },
    { label: 'Type', value: (g) => g.type },
    {
      label: 'Topics',
      value: (g) => g.topics.map((t) => t.topic).join(' '),
      cell: (g) => row(g.topics.slice(0, 3).map((t) => link('topic', t.topic)), g.topics.length > 3 && `+${g.topics.length + (g.more ?? 0) - 3}`),
    },
    numeric('Members', (g) => g.members),
    numeric('Lag', (g) => g.lag),
  ],
})
