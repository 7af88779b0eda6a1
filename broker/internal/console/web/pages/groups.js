// The list of groups of every type.

import { api } from '../lib/api.js'
import { integer, sum, totalLag } from '../lib/format.js'
import { list, numeric } from '../ui/table.js'
import { emptyState, link, pageHeader, row, stateBadge, stats, unreachableNotice } from '../ui/widgets.js'

/** @import { Page } from '../lib/page.js' */

/** @param {Page} page */
export default (page) => page.show({
  header: () => pageHeader('Groups', 'Classic, consumer, share and streams groups.'),
  load: () => api('GET /console/groups'),
  body: ({ groups, unreachable }) => [
    unreachableNotice(unreachable),
    stats({
      Groups: integer(groups.length),
      Stable: integer(groups.filter((g) => g.state === 'Stable').length),
      Members: integer(sum(groups, (g) => g.members)),
      'Total lag': integer(totalLag(groups)),
    }),
    groupList(page, groups),
  ],
})

/** @param {Page} page @param {import('../types.js').GroupSummary[]} groups */
export const groupList = (page, groups) => list(page, groups, {
  noun: 'groups',
  empty: emptyState('group', 'No groups yet', 'A group appears when a consumer joins it or commits an offset.'),
  columns: [
    { label: 'Name', value: (g) => g.name, cell: (g) => link('group', g.name) },
    { label: 'State', value: (g) => g.state, cell: (g) => stateBadge(g.state) },
    { label: 'Type', value: (g) => g.type },
    {
      label: 'Topics',
      value: (g) => g.topics.map((t) => t.topic).join(' '),
      cell: (g) => row(g.topics.slice(0, 3).map((t) => link('topic', t.topic)), g.topics.length > 3 && `+${g.topics.length - 3}`),
    },
    numeric('Members', (g) => g.members),
    numeric('Lag', (g) => g.lag),
  ],
})
