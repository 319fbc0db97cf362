# Creates a project and issues through Redmine's REST API, then reads its pages. For `rails runner`.
Setting.rest_api_enabled = '1'
admin = User.find_by_login!('admin')
admin.update!(must_change_passwd: false)
session = ActionDispatch::Integration::Session.new(Rails.application)
call = lambda do |verb, path, params = nil|
  session.process(verb, path, params: params, headers: { 'X-Redmine-API-Key' => admin.api_key }, as: (:json unless verb == :get))
  raise "#{verb} #{path}: #{session.response.status} #{session.response.body[0, 300]}" unless session.response.successful?

  JSON.parse(session.response.body) if path.end_with?('.json') && session.response.body.present?
end

call.(:post, '/projects.json', project: { name: 'Orchard', identifier: 'orchard' })
parent = call.(:post, '/issues.json', issue: { project_id: 'orchard', subject: 'Harvest apples' })['issue']['id']
child = call.(:post, '/issues.json', issue: { project_id: 'orchard', subject: 'Find ladders', parent_issue_id: parent })['issue']['id']
call.(:put, "/issues/#{child}.json", issue: { done_ratio: 50, estimated_hours: 4, notes: 'Two are in the barn' })
call.(:post, '/time_entries.json', time_entry: { issue_id: child, hours: 1.5, activity_id: TimeEntryActivity.first.id })
%w[projects/orchard projects/orchard/issues?group_by=status projects/orchard/activity projects/orchard/issues/report
   projects/orchard/issues/gantt projects/orchard/time_entries issues/1].each { |page| call.(:get, "/#{page}") }

issue = call.(:get, "/issues/#{parent}.json")['issue']
puts JSON.generate(
  progress: issue.values_at('done_ratio', 'total_estimated_hours', 'total_spent_hours'),
  subjects: call.(:get, '/issues.json', sort: 'subject')['issues'].pluck('subject'),
  found: call.(:get, '/search.json', q: 'BARN')['results'].pluck('id')
)
