sql_function_files = files('aggregates.c',
  'calendar.c', 'functions.c', 'functions_json.c', 'functions_math.c',
  'functions_number.c',
  'functions_regexp.c', 'functions_text.c', 'functions_time.c', 'operators.c')
