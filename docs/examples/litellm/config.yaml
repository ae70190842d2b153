model_list:
  - model_name: large
    litellm_params: {model: openai/large, api_base: os.environ/UPSTREAM_URL, api_key: os.environ/UPSTREAM_KEY}
  - model_name: small
    litellm_params: {model: openai/small, api_base: os.environ/UPSTREAM_URL, api_key: os.environ/UPSTREAM_KEY}

router_settings:
  fallbacks: [{large: [small]}]
  num_retries: 0

litellm_settings:
  callbacks: [billing.hooks]

general_settings:
  master_key: os.environ/LITELLM_MASTER_KEY
  custom_auth: api_keys.authenticate
  cancel_on_disconnect: true       # otherwise a caller who has left pays for an answer that is not streamed
