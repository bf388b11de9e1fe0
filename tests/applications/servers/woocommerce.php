<?php
// A must-use plug-in of the test site. It activates WooCommerce, without any background work.

$_SERVER['HTTPS'] = 'on';  // As behind a proxy that ends TLS. API keys otherwise need OAuth 1.
add_filter('pre_option_active_plugins', fn () => ['woocommerce/woocommerce.php']);
add_filter('pre_option_woocommerce_allow_tracking', fn () => 'no');
add_filter('action_scheduler_allow_async_request_runner', '__return_false');
add_filter('woocommerce_webhook_should_deliver', '__return_false');
