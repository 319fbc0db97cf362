select name, count(*) as order_count, sum(amount)::numeric(12, 2) as total
from {{ ref('sales') }}
group by name
